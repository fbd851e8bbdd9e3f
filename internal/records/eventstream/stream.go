package eventstream

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// counterConsumerTTL is how long the server keeps the temporary consumer of countEvents if this agent fails to delete
// it.
const counterConsumerTTL = 5 * time.Second

// Stream gives access to the event stream, and to the reports about the queues that subscribe to it. It is safe for
// concurrent use.
type Stream struct {
	Wire   *wire.Wire
	Names  names.Names
	Bucket *bucket.Bucket
	// Start returns the sequence at which a queue's subscription starts, or 0 if it is not set up.
	Start func(context.Context, *config.Queue) (uint64, error)
	// Enter stores a message in a queue, subject to the queue's limits.
	Enter func(context.Context, config.Queue, *nats.Msg) (wire.PubAck, error)
}

// Describe returns the limits and the state of the event stream.
func (s *Stream) Describe(ctx context.Context) (*wire.StreamInfo, error) {
	return s.Wire.Info(ctx, s.Names.EventStream(), "", 0)
}

// MaxAge returns how long events are retained, or 0 if there is no event stream. The second result is false if the
// request failed, for example because the agent lacks the NATS permission.
func (s *Stream) MaxAge(ctx context.Context) (age time.Duration, known bool) {
	defer s.Wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+s.Names.EventStream())()
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	info, err := wire.Roughly(s.Describe(ctx))
	if err != nil {
		return 0, errors.Is(err, wire.ErrStreamMissing)
	}
	return info.Config.MaxAge, true
}

// isCrowded reports whether the queue is at least half full, if it still had the given number of jobs that it has just
// received. It may then have refused an event.
func (s *Stream) isCrowded(ctx context.Context, q *config.Queue, received uint64) (bool, error) {
	info, err := s.Wire.Info(ctx, s.Names.Stream(q.Name), "", 0)
	if err != nil {
		return false, err
	}
	queue := info.Store()
	queue.Used.Count += int64(received)
	return queue.IsCrowded(), nil
}

// firstEvent returns the first event that matches the queue's subscription, starting at the given sequence. It returns
// nil if there is none.
func (s *Stream) firstEvent(ctx context.Context, q *config.Queue, from uint64) (first *wire.Stored, err error) {
	for _, pattern := range q.Subscribe {
		event, err := s.Wire.Read(ctx, s.Names.EventStream(), wire.Look{Seq: from, Filter: s.Names.EventFilter(pattern)})
		if err != nil {
			return nil, err
		}
		if event != nil && (first == nil || event.Seq < first.Seq) {
			first = event
		}
	}
	return first, nil
}

// countEvents returns how many events match the queue's subscription, starting at the given sequence. It creates a
// temporary consumer, because JetStream has no other way to count them.
func (s *Stream) countEvents(ctx context.Context, q *config.Queue, from uint64) (uint64, error) {
	c := jetstream.ConsumerConfig{
		Name: rand.Text(), Description: "Fairlead counts events", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: from,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: counterConsumerTTL,
	}
	for _, pattern := range q.Subscribe {
		c.FilterSubjects = append(c.FilterSubjects, s.Names.EventFilter(pattern))
	}
	var made struct {
		Pending uint64 `json:"num_pending"`
	}
	stream := s.Names.EventStream()
	if err := s.Wire.API(ctx, wire.AnswerWait, "CONSUMER.CREATE."+stream+"."+c.Name, map[string]any{"stream_name": stream, "config": c}, &made); err != nil {
		return 0, err
	}
	_ = s.Wire.NC.PublishRequest("$JS.API.CONSUMER.DELETE."+stream+"."+c.Name, s.Wire.NC.NewInbox(), nil) // if this fails, the consumer expires
	return made.Pending, nil
}
