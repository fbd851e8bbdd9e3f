package streams

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// EnsureBucket creates the coordination bucket, or updates it to match c.
func (s *Streams) EnsureBucket(ctx context.Context, c config.Coordination) error {
	p := s.bucketPlan(c)
	if err := s.ensure(ctx, p); err != nil {
		return err
	}
	if hasDefaultConsumerLimit(s.wire.NC.ConnectedServerVersion()) {
		s.raiseConsumerLimit(ctx, p.name, 0)
	} else { // behind a leaf node, JetStream may be newer than the connected server
		s.raiseConsumerLimit(ctx, p.name, manyConsumers)
	}
	return nil
}

// bucketPlan returns the desired configuration of the stream behind the coordination bucket. It never lowers the number
// of replicas, because the bucket is shared with agents whose queues might need more.
func (s *Streams) bucketPlan(settings config.Coordination) plan {
	return plan{name: "KV_" + s.names.Bucket(), size: size{"coordination.max_bytes", settings.MaxBytes, bucketBytes}, shared: true, configure: func(c *jetstream.StreamConfig) {
		if len(c.Subjects) == 0 { // the stream is new
			c.Description, c.Subjects = "Fairlead coordination", []string{"$KV." + s.names.Bucket() + ".>"}
			c.MaxMsgsPerSubject, c.AllowRollup = 1, true
			if hasDefaultConsumerLimit(s.wire.NC.ConnectedServerVersion()) {
				c.MaxConsumers = bucketMaxConsumers
			}
		}
		c.Replicas = max(c.Replicas, settings.Replicas, 1)
		c.MaxAge, c.Discard = 0, jetstream.DiscardNew // otherwise JetStream could drop pauses and definitions
		if !c.AllowMsgTTL || c.SubjectDeleteMarkerTTL == 0 {
			c.AllowMsgTTL, c.SubjectDeleteMarkerTTL = true, wire.MarkerAge
		}
	}}
}
