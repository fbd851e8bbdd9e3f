package streams

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// RestoredKey is the stream metadata key that marks a restored stream. Package backup defines its value.
const RestoredKey = "fairlead.restored"

// BucketOrigin tells one coordination bucket from another with the same name. The zero value stands for no bucket.
type BucketOrigin struct {
	Created time.Time `json:"created"` // by the server's clock
	// FirstSeq is the bucket's first_seq setting, or 0 if it has none. Unlike Created, it survives a copy of the stream.
	FirstSeq uint64 `json:"first_seq,omitempty"`
	Restored bool   `json:"-"` // the bucket comes from a backup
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
	return BucketOrigin{Created: info.Created, FirstSeq: info.Config.FirstSeq, Restored: info.Config.Metadata[RestoredKey] != ""}, nil
}
