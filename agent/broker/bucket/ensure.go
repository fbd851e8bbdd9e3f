package bucket

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// Ensure makes the bucket, or checks the one that is there. See [wire.Wire.FindOrMake]. Reads go to the stream's
// leader. Errors wrap [ErrUnusable].
func (b *Bucket) Ensure(ctx context.Context, replicas int) error {
	stream, err := b.w.FindOrMake(ctx, jetstream.StreamConfig{
		Name:              "KV_" + b.name,
		Description:       "Fairlead coordination",
		Subjects:          []string{"$KV." + b.name + ".>"},
		Storage:           jetstream.FileStorage,
		Replicas:          max(replicas, 1),
		MaxMsgsPerSubject: 1,
		Discard:           jetstream.DiscardNew,
		AllowRollup:       true,
		AllowMsgTTL:       true, // records and marks can go by themselves

		SubjectDeleteMarkerTTL: markAge,
	})
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrUnusable, b.name, wire.Making(err))
	}
	cfg := stream.CachedInfo().Config
	if !cfg.AllowMsgTTL || cfg.SubjectDeleteMarkerTTL == 0 || cfg.MaxAge > 0 || cfg.Discard != jetstream.DiscardNew { // made or changed by other means
		cfg.MaxAge, cfg.Discard = 0, jetstream.DiscardNew // or pauses and definitions would be dropped
		cfg.AllowMsgTTL, cfg.SubjectDeleteMarkerTTL = true, markAge
		if _, err := b.w.UpdateStream(ctx, cfg); err != nil {
			return fmt.Errorf("%w: %s does not let messages expire: %w", ErrUnusable, b.name, wire.Making(err))
		}
	}
	return nil
}
