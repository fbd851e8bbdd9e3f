package streams

import (
	"cmp"
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// setCommonConfig applies to c the settings that all streams of a queue have in common.
func setCommonConfig(c *jetstream.StreamConfig, q config.Queue, description string, subjects string) {
	c.Description, c.Subjects = description, []string{subjects}
	c.MaxAge = 0 // an age limit would drop unfinished jobs
	setReplicas(c, q)
	c.Storage, c.Compression = jetstream.FileStorage, jetstream.NoCompression
	switch {
	case q.Storage.Type == "memory":
		c.Storage = jetstream.MemoryStorage
	case q.Storage.Compression == "s2":
		c.Compression = jetstream.S2Compression
	}
}

// setReplicas applies a written number of replicas. Otherwise c keeps its number, which is 0 for a new stream; see
// [Streams.configToCreate].
func setReplicas(c *jetstream.StreamConfig, q config.Queue) {
	c.Replicas = cmp.Or(q.Storage.Replicas, c.Replicas)
}

// queuePlan returns the desired configuration of the stream that stores a queue's jobs. To create or update the stream
// of a queue that subscribes to events, use queuePlanFromEvent instead.
func (s *Streams) queuePlan(q config.Queue) plan { return s.queuePlanFromEvent(q, 0) }

// queuePlanFromEvent returns the desired configuration of the stream that stores a queue's jobs. The second argument is
// the sequence that the next event will get. A new event subscription starts at that sequence, and a queue that does
// not subscribe ignores it.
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
	return plan{name: s.names.Stream(q.Name), queue: &q, size: size{"limits.max_bytes", q.Limits.MaxBytes, queueBytes}, shrink: shrinkByRefusing, adjust: adjust, beforeCreate: beforeCreate, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead queue "+q.Name, subjects)
		c.Duplicates, c.Discard = q.DedupWindow, jetstream.DiscardNew
		c.MaxMsgs = orUnlimited(q.Limits.MaxMessages)
		if c.Metadata[defaultSizeKey] == "" {
			c.MaxBytes = orUnlimited(q.Limits.MaxBytes)
		}
		c.MaxMsgsPerSubject = orUnlimited(q.Limits.MaxMessagesPerKey)
		c.DiscardNewPerSubject = q.Limits.MaxMessagesPerKey > 0
		c.AllowDirect, c.AllowMsgTTL = true, true
		c.RePublish = &jetstream.RePublish{Source: subjects, Destination: s.names.NewPrefix(q.Name) + ">", HeadersOnly: true} // notifies the leader of new jobs
		s.setSources(c, &q, next)
	}}
}

// orUnlimited returns n if it is positive. Otherwise it returns -1, which JetStream reads as no limit.
func orUnlimited(n int64) int64 {
	if n <= 0 {
		return -1
	}
	return n
}

// journalPlan returns the desired configuration of the stream that stores a queue's journal.
func (s *Streams) journalPlan(q config.Queue) plan {
	return plan{name: s.names.Journal(q.Name), queue: &q, size: size{"storage.journal_bytes", q.Storage.JournalBytes, journalBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead journal of queue "+q.Name+": what became of its messages", s.names.JournalSubject(q.Name))
		c.Compression = jetstream.NoCompression
		c.Discard = jetstream.DiscardNew
		c.MaxMsgsPerSubject, c.DiscardNewPerSubject = -1, false // all records share one subject
		c.Duplicates = time.Second                              // records are identified by sequence, not by id
		c.DenyDelete = true                                     // without its last record, the journal would accept any writer
	}}
}

// delayedPlan returns the desired configuration of the stream that stores a queue's delayed jobs. The queue's own
// limits do not apply to this stream, and affect a job only when it falls due.
//
// Package delays, not JetStream, refuses jobs beyond this stream's limits. JetStream does not allow scheduled messages
// in a stream that is configured to reject new messages when it is full.
func (s *Streams) delayedPlan(q config.Queue) plan {
	return plan{name: s.names.DelayStream(q.Name), queue: &q, size: size{"storage.delayed_bytes", q.Storage.DelayedBytes, delayedBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead delayed messages of queue "+q.Name, s.names.DelayPrefix(q.Name)+">")
		c.Duplicates = q.DedupWindow
		c.MaxMsgsPerSubject = 1 // a schedule that fires twice leaves one message
		c.AllowDirect, c.AllowRollup, c.AllowMsgSchedules = true, true, true
	}}
}

// deadLetterPlan returns the desired configuration of the stream that stores a queue's dead letters. When the stream is
// full, it rejects new dead letters instead of dropping old ones.
func (s *Streams) deadLetterPlan(q config.Queue) plan {
	return plan{name: s.names.DeadStream(q.Name), queue: &q, size: size{"storage.dead_letter_bytes", q.Storage.DeadLetterBytes, deadLetterBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead dead letters of queue "+q.Name, s.names.DeadPrefix(q.Name)+">")
		c.Discard, c.AllowDirect = jetstream.DiscardNew, true
		// The duplicate window is left to the server, which may allow only a short one.
		if age := q.DeadLetters.MaxAge; age > 0 {
			c.MaxAge = max(age, 100*time.Millisecond)  // JetStream's minimum for max_age
			c.Duplicates = min(c.Duplicates, c.MaxAge) // the window may not exceed max_age
		}
	}}
}
