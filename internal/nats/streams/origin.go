package streams

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// RestoredKey is the stream metadata key that marks a restored stream. Package backup defines its value.
const RestoredKey = "fairlead.restored"

// acceptanceKey is the metadata key with which an operator accepts that the bucket has replaced a lost one.
const acceptanceKey = "fairlead.loss_accepted"

// BucketOrigin tells one coordination bucket from another with the same name. The zero value stands for no bucket.
type BucketOrigin struct {
	Created time.Time `json:"created"` // by the server's clock
	// FirstSeq is the bucket's first_seq setting, or 0 if it has none. Unlike Created, it survives a copy of the stream.
	FirstSeq uint64 `json:"first_seq,omitempty"`
	Restored bool   `json:"-"` // the bucket comes from a backup
	// Acceptance is different after each call of [Streams.AcceptLoss], and "" before the first.
	Acceptance string `json:"-"`
}

// Is reports whether two origins are those of one bucket.
func (o BucketOrigin) Is(other BucketOrigin) bool {
	return o.Created.Equal(other.Created) || o.FirstSeq > 0 && o.FirstSeq == other.FirstSeq
}

// BucketOrigin asks NATS for the origin of the coordination bucket. The result is zero if NATS says that there is none.
func (s *Streams) BucketOrigin(ctx context.Context) (BucketOrigin, error) {
	stream, err := wire.Roughly(s.wire.Stream(ctx, "KV_"+s.names.Bucket()))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return BucketOrigin{}, nil
	}
	if err != nil {
		return BucketOrigin{}, err
	}
	info := stream.CachedInfo()
	metadata := info.Config.Metadata
	return BucketOrigin{Created: info.Created, FirstSeq: info.Config.FirstSeq, Restored: metadata[RestoredKey] != "", Acceptance: metadata[acceptanceKey]}, nil
}

// AcceptLoss gives the coordination bucket a new [BucketOrigin.Acceptance]. It needs the permission to update its stream.
func (s *Streams) AcceptLoss(ctx context.Context) error {
	name := "KV_" + s.names.Bucket()
	stream, err := s.wire.Stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf(`NATS has no coordination bucket %s yet: run "fairlead setup" first`, s.names.Bucket())
	}
	if err == nil {
		c := stream.CachedInfo().Config
		setMetadata(&c, acceptanceKey, time.Now().UTC().Format(time.RFC3339Nano))
		_, err = s.updaterOf(stream.CachedInfo())(ctx, c)
	}
	if err != nil {
		return fmt.Errorf(`stream %s cannot be updated, which needs the NATS user of "fairlead setup": %w`, name, wire.Translate(err))
	}
	return nil
}
