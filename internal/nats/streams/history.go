package streams

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// historyPlan returns the desired configuration of the stream that records a queue's ended jobs. At any limit the
// stream drops its oldest entries, so it never rejects the leader's writes. If the queue keeps no history, the plan
// sets only the stream's size and its number of replicas.
func (s *Streams) historyPlan(q config.Queue) plan {
	return plan{name: s.names.History(q.Name), queue: &q, size: size{"storage.history_bytes", q.Storage.HistoryBytes, historyBytes}, shrink: shrinkByDropping, configure: func(c *jetstream.StreamConfig) {
		if q.History == nil { // a restore found a stream that is left from an earlier definition
			setReplicas(c, q)
			return
		}
		setCommonConfig(c, q, "Fairlead history of queue "+q.Name, s.names.HistorySubject(q.Name))
		c.Compression = jetstream.NoCompression // a lookup would have to decompress a whole block
		c.Discard, c.MaxAge = jetstream.DiscardOld, q.History.MaxAge
		c.Duplicates = time.Second // batches have no ids, and the window may not exceed max_age
	}}
}
