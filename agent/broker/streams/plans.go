package streams

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// setCommonConfig applies the settings that all streams of a queue have in common.
func setCommonConfig(c *jetstream.StreamConfig, q config.Queue, description string, subjects string) {
	c.Description, c.Subjects = description, []string{subjects}
	c.MaxAge = 0 // it would drop what is not finished
	c.Replicas = max(q.Storage.Replicas, 1)
	c.Storage, c.Compression = jetstream.FileStorage, jetstream.NoCompression
	switch {
	case q.Storage.Type == "memory":
		c.Storage = jetstream.MemoryStorage
	case q.Storage.Compression == "s2":
		c.Compression = jetstream.S2Compression
	}
}

// queuePlan is the stream of a queue's messages.
func (s *Streams) queuePlan(q config.Queue) plan { return s.queuePlanFromEvent(q, 0) }

// queuePlanFromEvent is that plan for a caller that carries it out. next is the sequence of the next event, if the queue subscribes.
func (s *Streams) queuePlanFromEvent(q config.Queue, next uint64) plan {
	subjects := s.names.Subjects(q.Name)
	adjust := func(ctx context.Context, have *jetstream.StreamInfo, want *jetstream.StreamConfig) error {
		if err := s.continueSources(ctx, have, want.Sources); err != nil {
			return err
		}
		if err := s.continueSubscription(ctx, &q, have, want, next); err != nil {
			return err
		}
		return s.deferSubjectLimit(ctx, q, have.Config, want)
	}
	beforeCreate := func(ctx context.Context) (uint64, error) { return s.checkSafeToCreate(ctx, q) }
	return plan{name: s.names.Stream(q.Name), size: size{q.Limits.MaxBytes, queueBytes}, adjust: adjust, beforeCreate: beforeCreate, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead queue "+q.Name, subjects)
		c.Duplicates, c.Discard = q.DedupWindow, jetstream.DiscardNew
		c.MaxMsgs = orUnlimited(q.Limits.MaxMessages)
		if c.Metadata[defaultSizeKey] == "" {
			c.MaxBytes = orUnlimited(q.Limits.MaxBytes)
		}
		c.MaxMsgsPerSubject = orUnlimited(q.Limits.MaxMessagesPerKey)
		c.DiscardNewPerSubject = q.Limits.MaxMessagesPerKey > 0
		c.AllowDirect, c.AllowMsgTTL = true, true
		c.RePublish = &jetstream.RePublish{Source: subjects, Destination: s.names.NewPrefix(q.Name) + ">", HeadersOnly: true} // for the leader
		s.setSources(c, &q, next)
	}}
}

func orUnlimited(n int64) int64 {
	if n <= 0 {
		return -1
	}
	return n
}

// journalPlan is the stream of a queue's journal.
func (s *Streams) journalPlan(q config.Queue) plan {
	return plan{name: s.names.Journal(q.Name), size: size{q.Storage.JournalBytes, journalBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead journal of queue "+q.Name+": what became of its messages", s.names.JournalSubject(q.Name))
		c.Compression = jetstream.NoCompression
		c.Discard = jetstream.DiscardNew
		c.MaxMsgsPerSubject, c.DiscardNewPerSubject = -1, false // all records share one subject
		c.Duplicates = time.Second                              // records are told apart by their place
		c.DenyDelete = true                                     // without its last record the journal would let anybody write
	}}
}

// delayedPlan is the stream of a queue's delayed messages. The queue's limits apply when a message falls due. JetStream takes no
// schedules in a stream that refuses what is beyond its limits, so package delays enforces those of this stream.
func (s *Streams) delayedPlan(q config.Queue) plan {
	return plan{name: s.names.DelayStream(q.Name), size: size{q.Storage.DelayedBytes, delayedBytes}, adjust: s.keepSizeAboveUsage, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead delayed messages of queue "+q.Name, s.names.DelayPrefix(q.Name)+">")
		c.Duplicates = q.DedupWindow
		c.MaxMsgsPerSubject = 1 // a schedule that fires twice leaves one message
		c.AllowDirect, c.AllowRollup, c.AllowMsgSchedules = true, true, true
	}}
}

// deadLetterPlan is the stream of a queue's dead letters. When it is full it refuses new ones rather than
// to lose old ones.
func (s *Streams) deadLetterPlan(q config.Queue) plan {
	return plan{name: s.names.DeadStream(q.Name), size: size{q.Storage.DeadLetterBytes, deadLetterBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead dead letters of queue "+q.Name, s.names.DeadPrefix(q.Name)+">")
		c.Discard, c.AllowDirect = jetstream.DiscardNew, true
		// The duplicate window is left to the server, which may allow only a short one.
		if age := q.DeadLetters.MaxAge; age > 0 {
			c.MaxAge = max(age, 100*time.Millisecond)  // JetStream keeps nothing for less
			c.Duplicates = min(c.Duplicates, c.MaxAge) // nor remembers ids for longer
		}
	}}
}
