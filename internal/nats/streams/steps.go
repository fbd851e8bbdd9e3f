package streams

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// stepPlan returns the desired configuration of the stream for the steps of a queue's jobs. When it is full, it refuses
// new steps instead of dropping old ones. It has no limit for each subject, because a message that such a limit removes
// can come back after a crash of NATS.
func (s *Streams) stepPlan(q config.Queue) plan {
	return plan{name: s.names.StepStream(q.Name), queue: &q, size: size{"storage.step_bytes", q.Storage.StepBytes, stepBytes}, shrink: shrinkLater, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead steps of queue "+q.Name, s.names.StepPrefix(q.Name)+">")
		c.Compression = jetstream.NoCompression // a job that resumes would have to decompress a whole block
		c.Discard = jetstream.DiscardNew
		c.Duplicates = time.Second // writes have no ids
		c.AllowDirect = true
	}}
}
