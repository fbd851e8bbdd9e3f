package streams

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A cluster records a stream's new size first, and only then asks the stream's servers to reserve it. A server without
// room refuses, and goes on with the old size. But the record stays, so that server cannot load the stream at its next
// start. An agent therefore writes the old size back, and marks the stream, so that no agent offers the size again.

const (
	// refusedSizeKey is a key in a stream's metadata. Its value is a max_bytes that the stream's cluster has refused.
	refusedSizeKey = "fairlead.refused_bytes"

	// apiAuditSubject is where NATS repeats its answers to the requests that change streams.
	apiAuditSubject = "$JS.EVENT.ADVISORY.API"
	// replicaRefusalWait is how long after a confirmed update another replica's refusal is awaited.
	replicaRefusalWait = 500 * time.Millisecond
	// writeBackTimeout limits the update that takes a refused size back.
	writeBackTimeout = 10 * time.Second
)

// errRefusedBefore stands for the refusal that refusedSizeKey records.
var errRefusedBefore = errors.New("the cluster has refused that size")

// hasRefused reports whether the cluster has refused the given size for the stream with the configuration c.
func hasRefused(c jetstream.StreamConfig, size int64) bool {
	return c.Metadata[refusedSizeKey] == strconv.FormatInt(size, 10)
}

func isClustered(info *jetstream.StreamInfo) bool {
	return info.Cluster != nil && info.Cluster.Name != ""
}

// isLastingRefusal reports whether JetStream has refused a request for a reason that a prompt retry would not remove.
func isLastingRefusal(err error) bool {
	answered := errors.As(err, new(*wire.APIError)) || errors.As(err, new(*jetstream.APIError))
	return answered && !refusedWith(err, codeNotAvailable, codeStreamOffline, int(jetstream.JSErrCodeStreamNotFound))
}

// offer is like [Streams.writeIfChanged], but also fails if any replica refuses a larger size.
//
// A request gets only the first answer, which can be the confirmation of the stream's leader. A refusal by another
// replica then appears only in the advisories. Without the permission to read those, it goes unnoticed.
func (s *Streams) offer(ctx context.Context, p plan, have *jetstream.StreamInfo, want jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	if have.Config.Replicas <= 1 || want.MaxBytes <= max(have.Config.MaxBytes, 0) {
		return s.writeIfChanged(ctx, p, have, want)
	}
	defer s.wire.Optional(rights.Subscribe, apiAuditSubject)()
	advisories, err := s.wire.NC.SubscribeSync(apiAuditSubject)
	if err != nil {
		return nil, err
	}
	defer func() { _ = advisories.Unsubscribe() }() // it fails only if the subscription has ended already
	now, err := s.writeIfChanged(ctx, p, have, want)
	if err != nil {
		return nil, err
	}
	return now, awaitRefusal(advisories, p.name)
}

// awaitRefusal reads advisories for replicaRefusalWait. It returns the first error that says that an update of the
// stream has found no room, or nil.
func awaitRefusal(advisories *nats.Subscription, stream string) error {
	for end := time.Now().Add(replicaRefusalWait); time.Now().Before(end); {
		m, err := advisories.NextMsg(time.Until(end))
		if err != nil {
			return nil
		}
		var advisory struct{ Subject, Response string }
		var response struct{ Error *wire.APIError }
		if json.Unmarshal(m.Data, &advisory) == nil && advisory.Subject == "$JS.API.STREAM.UPDATE."+stream &&
			json.Unmarshal([]byte(advisory.Response), &response) == nil && response.Error != nil && lacksRoom(response.Error) {
			return response.Error
		}
	}
	return nil
}

// keepOldSize gives a stream the wanted configuration with its old size, after NATS has refused the wanted size.
func (s *Streams) keepOldSize(ctx context.Context, p plan, have *jetstream.StreamInfo, want jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	kept := withSizeOf(want, have.Config)
	if !isClustered(have) {
		return s.writeIfChanged(ctx, p, have, kept)
	}
	// The stream's info does not show what the cluster has recorded, so this write is needed even if nothing differs.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeBackTimeout)
	defer cancel()
	setMetadata(&kept, refusedSizeKey, strconv.FormatInt(want.MaxBytes, 10))
	return s.write(ctx, p, have, kept)
}
