package streams

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// Streams are the streams of an agent's queues. It is safe for several goroutines.
type Streams struct {
	Follows bool // this agent never leads a queue: Check leaves out what only leaders need
	Fixed   bool // this agent may not make streams: Ensure only looks at them

	// Recreate names the queues whose missing stream is created although their journal knows of unfinished jobs.
	Recreate    []string
	RecreateAll bool // the same for every queue

	Coordination config.Coordination // the bucket that Check expects

	Replicas Replicas // as the audits and other requests last found them

	wire  *wire.Wire
	names names.Names
	log   hclog.Logger

	mu           sync.Mutex
	mismatches   map[string]string   // by queue, see note
	findings     map[string][]string // of the last audit, by queue or allQueues
	diskFailures map[string]string   // of the last audit, by queue
	queues       []config.Queue      // see Expect
	eventBounds  *config.Events      // see ExpectEvents
}

// New returns the streams that are reached by a wire.
func New(w *wire.Wire, n names.Names, log hclog.Logger) *Streams {
	return &Streams{wire: w, names: n, log: log, mismatches: map[string]string{}, findings: map[string][]string{}, diskFailures: map[string]string{}}
}

// Ensure makes the queue's stream, its journal, and those of its delayed messages and of its dead letters, or brings them to what the
// definition says. A queue that keeps no dead letters gets no stream for them; one that is there stays, with what is in it.
func (s *Streams) Ensure(ctx context.Context, q config.Queue) error {
	if s.Fixed {
		return s.verifyExisting(ctx, q)
	}
	for _, p := range s.requiredPlans(q) {
		if p.name == s.names.Stream(q.Name) && len(q.Subscribe) > 0 {
			next, err := s.prepareSubscription(ctx)
			if err != nil {
				return err
			}
			p = s.queuePlanFromEvent(q, next)
		}
		if err := s.ensure(ctx, p); err != nil {
			return err
		}
		if p.name == s.names.Journal(q.Name) {
			s.initJournal(ctx, q.Name)
		}
	}
	return nil
}

// verifyExisting returns an error unless the queue has its stream and its journal, and notes whether its stream is what the definition says.
func (s *Streams) verifyExisting(ctx context.Context, q config.Queue) error {
	stream, err := s.wire.Stream(ctx, s.names.Stream(q.Name))
	if err == nil {
		why := ""
		if _, different := s.queuePlan(q).desiredConfig(stream.CachedInfo().Config); different {
			why = "the queue's limits or storage settings have changed since the last setup: run fairlead setup again"
		}
		s.recordMismatch(q.Name, why)
		_, err = s.wire.Stream(ctx, s.names.Journal(q.Name))
	}
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("queue %s is not set up: run fairlead setup as a NATS user that may create streams", q.Name)
	} else if errors.Is(err, nats.ErrPermissionViolation) {
		return nil // the agent works without, and warns of the missing right
	}
	return err
}

// EnsureJournal makes the stream of a queue's journal, or brings it to what the definition says.
func (s *Streams) EnsureJournal(ctx context.Context, q config.Queue) error {
	if err := s.CheckDomains(ctx, []config.Queue{q}); err != nil {
		return err
	}
	return s.ensure(ctx, s.journalPlan(q))
}

// initJournal writes the first records of a new journal, before anything fills the store. Another agent may have been faster, and an
// agent that may not write does not lead either: no error is of interest.
func (s *Streams) initJournal(ctx context.Context, queue string) {
	write := func(last uint64, record []byte) (uint64, error) {
		m := &nats.Msg{Subject: s.names.JournalSubject(queue), Header: wire.ExpectLast(last), Data: record}
		ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { s.wire.Store(m, 0, done) })
		return ack.Sequence, err
	}
	if seq, err := write(0, journal.Reserve()); err == nil {
		_, _ = write(seq, journal.Beginning(seq+1))
	}
}

// plan is the wanted configuration of a stream.
type plan struct {
	name      string
	configure func(*jetstream.StreamConfig) // sets what Fairlead decides
	size      size
	// adjust, unless nil, can change what an existing stream becomes, in view of its state. If it can change a stream that already has
	// the planned configuration, Survey.upToDate must know when.
	adjust func(ctx context.Context, have *jetstream.StreamInfo, want *jetstream.StreamConfig) error
	// beforeCreate, unless nil, can refuse the creation of the stream. It returns the first_seq setting of an earlier one, or 0.
	beforeCreate func(ctx context.Context) (origin uint64, err error)
}

// newConfig returns the configuration of a new stream.
func (p plan) newConfig() jetstream.StreamConfig {
	c, _ := p.desiredConfig(jetstream.StreamConfig{Name: p.name, Retention: jetstream.LimitsPolicy})
	return c
}

// desiredConfig returns the configuration that a stream should have, and whether that differs from the one it has.
func (p plan) desiredConfig(have jetstream.StreamConfig) (want jetstream.StreamConfig, desiredConfig bool) {
	want = have
	p.configure(&want)
	p.size.apply(&want)
	return want, !reflect.DeepEqual(have, want)
}

// ErrNotChanged reports that a stream exists, and that JetStream did not take its new configuration.
var ErrNotChanged = errors.New("cannot be changed to match the configuration")

// findOrCreate returns a stream, and creates it if it does not exist and its witness agrees.
func (s *Streams) findOrCreate(ctx context.Context, p plan) (jetstream.Stream, error) {
	stream, err := s.wire.Stream(ctx, p.name)
	if !errors.Is(err, jetstream.ErrStreamNotFound) {
		return stream, wire.Making(err)
	}
	c := p.newConfig()
	if p.beforeCreate != nil {
		if c.FirstSeq, err = p.beforeCreate(ctx); err != nil {
			return nil, err
		}
	}
	if stream, err = s.writeWithSize(ctx, p, c, nil, withConsumerLimitFallback(s.wire.FindOrMake)); err != nil {
		return nil, wire.Making(err)
	}
	if info := stream.CachedInfo(); info.State.Msgs > 0 && info.Config.FirstSeq == c.FirstSeq {
		s.log.Warn("NATS had not loaded a stream; it was created again, and has kept the messages on the server's disk", "stream", p.name, "messages", info.State.Msgs)
	}
	return stream, nil
}

// ensure creates a stream, or updates it as planned.
func (s *Streams) ensure(ctx context.Context, p plan) error {
	stream, err := s.findOrCreate(ctx, p)
	if err != nil {
		return fmt.Errorf("stream %s cannot be set up: %w", p.name, err)
	}
	have := stream.CachedInfo()
	if have.Config.Retention != jetstream.LimitsPolicy {
		return fmt.Errorf("stream %s exists with %s retention and was not created by Fairlead: rename the queue or remove the stream", p.name, have.Config.Retention)
	}
	want, _ := p.desiredConfig(have.Config)
	if p.adjust != nil {
		if err := p.adjust(ctx, have, &want); err != nil {
			return fmt.Errorf("stream %s cannot be set up: %w", p.name, wire.Translate(err))
		}
	}
	if reflect.DeepEqual(have.Config, want) {
		return nil
	}
	if _, err := s.writeWithSize(ctx, p, want, have, withConsumerLimitFallback(s.wire.UpdateStream)); err != nil {
		return fmt.Errorf("stream %s %w: %w", p.name, ErrNotChanged, wire.Making(err))
	}
	s.log.Info("updated a stream to match its definition", "stream", p.name)
	return nil
}
