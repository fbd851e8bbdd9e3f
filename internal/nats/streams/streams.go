package streams

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Mode says what an agent may do with its streams.
type Mode struct {
	Follows     bool // it never leads a queue, so Check skips the leader's rights
	Fixed       bool // it may not create or update streams, so Ensure only inspects them
	RecreateAll bool // like Streams.Recreate, for every queue
}

// Streams creates, updates and checks the JetStream streams of an agent's queues. It is safe for concurrent use.
type Streams struct {
	Mode

	// Recreate names the queues whose missing job stream may be created even though their journal records unfinished
	// jobs.
	Recreate []string

	// OfferRefusedSizes makes an update try a size again although the cluster has refused it before.
	OfferRefusedSizes bool

	Coordination config.Coordination // the settings of the bucket that Check expects

	Replicas Replicas // replica health, from the latest audits and other requests

	wire  *wire.Wire
	names names.Names
	log   hclog.Logger

	sizeNotes     sizeNotes
	replicaCounts sync.Map // queue name -> int; see ReplicasOf

	mu           sync.Mutex
	mismatches   map[string]string   // by queue; see recordMismatch
	findings     map[string][]string // the problems of the last audit, by queue or allQueues
	diskFailures map[string]string   // the disk failure of the last audit, by queue
	queues       []config.Queue      // see Expect
	eventBounds  *config.Events      // see ExpectEvents
	sized        *config.Config      // see ExpectSizes
}

// New returns a Streams that sends its requests through w, and names streams and subjects with n.
func New(w *wire.Wire, n names.Names, log hclog.Logger) *Streams {
	return &Streams{wire: w, names: n, log: log, mismatches: map[string]string{}, findings: map[string][]string{}, diskFailures: map[string]string{}}
}

// Ensure creates the streams that the queue's definition calls for, or updates them to match it. It skips the schedule
// stream; see [Streams.EnsureSchedules]. It never deletes a stream that the queue no longer needs, such as the
// dead-letter stream after dead letters were turned off. An existing stream that cannot get its new size or settings
// keeps the old ones; see [Streams.SizeWarnings].
//
// If this agent is not allowed to change streams (s.Fixed), Ensure only checks that the job stream and the journal
// exist.
func (s *Streams) Ensure(ctx context.Context, q config.Queue) error {
	if s.Fixed {
		return s.verifyExisting(ctx, q)
	}
	for _, p := range s.requiredPlans(q) {
		if err := s.ensureOf(ctx, q, p); err != nil {
			return s.withSizesOfQueue(err, q)
		}
		if p.name == s.names.Journal(q.Name) {
			s.initJournal(ctx, q.Name)
		}
	}
	return nil
}

// ensureOf is like [Streams.ensure], for one of the streams of q. It also sets up the job stream's event subscription.
func (s *Streams) ensureOf(ctx context.Context, q config.Queue, p plan) error {
	if p.name == s.names.Stream(q.Name) && len(q.Subscribe) > 0 {
		next, err := s.prepareSubscription(ctx)
		if err != nil {
			return err
		}
		p = s.queuePlanFromEvent(q, next)
	}
	return s.ensure(ctx, p)
}

// verifyExisting returns an error if a queue's job stream or journal is missing. It also records whether the job stream
// matches the definition. It changes nothing in NATS.
func (s *Streams) verifyExisting(ctx context.Context, q config.Queue) error {
	stream, err := wire.Roughly(s.wire.Stream(ctx, s.names.Stream(q.Name)))
	if err == nil {
		why := ""
		if _, different := s.queuePlan(q).desiredConfig(stream.CachedInfo().Config); different {
			why = "the queue's limits or storage settings have changed since the last setup: run fairlead setup again"
		}
		s.recordMismatch(q.Name, why)
		_, err = wire.Roughly(s.wire.Stream(ctx, s.names.Journal(q.Name)))
	}
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("queue %s is not set up: run fairlead setup as a NATS user that may create streams", q.Name)
	} else if errors.Is(err, nats.ErrPermissionViolation) {
		return nil // the agent works without this right, and warns that it is missing
	}
	return err
}

// EnsureJournal creates a queue's journal stream, or updates it to match the definition. It first checks that no other
// JetStream domain has the queue.
func (s *Streams) EnsureJournal(ctx context.Context, q config.Queue) error {
	if err := s.CheckDomains(ctx, []config.Queue{q}); err != nil {
		return err
	}
	return s.ensure(ctx, s.journalPlan(q))
}

// initJournal writes the first records of an empty journal, so that they are stored before anything else can fill the
// server's store.
//
// It ignores errors, because both likely causes are harmless. Another agent might have written the records first. Or
// this agent lacks the permission to write them, in which case it never leads the queue.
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

// plan describes the desired configuration of one stream, and how to create or update the stream safely.
type plan struct {
	name      string
	queue     *config.Queue                 // nil for a shared stream
	configure func(*jetstream.StreamConfig) // applies the settings that Fairlead controls
	size      size
	shrink    shrinkRule
	// shared is true if agents with other configuration files use the stream too. A file without a size then leaves the
	// stream's size alone.
	shared bool
	// adjust, if not nil, can change the desired configuration of an existing stream, based on the stream's state. If
	// it can change a stream that already has the planned configuration, Survey.upToDate must detect that case.
	adjust func(ctx context.Context, have *jetstream.StreamInfo, want *jetstream.StreamConfig) error
	// beforeCreate, if not nil, runs before a missing stream is created, and can prevent that by returning an error.
	// origin is the first_seq setting of the stream's earlier incarnation, or 0.
	beforeCreate func(ctx context.Context) (origin uint64, err error)
}

// newConfig returns the configuration with which to create the stream.
func (p plan) newConfig() jetstream.StreamConfig {
	c, _ := p.desiredConfig(jetstream.StreamConfig{Name: p.name, Retention: jetstream.LimitsPolicy})
	return c
}

// desiredConfig applies the plan to a stream's current configuration. It returns the resulting configuration, and
// whether that differs from the current one.
func (p plan) desiredConfig(have jetstream.StreamConfig) (want jetstream.StreamConfig, differs bool) {
	want = have
	p.configure(&want)
	if p.size.configured > 0 || !p.shared {
		p.size.apply(&want)
	}
	if !p.shared && !hasRefused(have, want.MaxBytes) {
		setMetadata(&want, refusedSizeKey, "")
	}
	return want, !reflect.DeepEqual(have, want)
}

// ErrNotChanged reports that a stream exists, but that JetStream rejected or did not confirm the update of its
// configuration.
var ErrNotChanged = errors.New("cannot be changed to match the configuration")

// findOrCreate returns the stream of plan p. It creates a missing stream, unless p.beforeCreate returns an error.
func (s *Streams) findOrCreate(ctx context.Context, p plan) (jetstream.Stream, error) {
	stream, err := wire.Roughly(s.wire.Stream(ctx, p.name))
	if !errors.Is(err, jetstream.ErrStreamNotFound) {
		return stream, wire.Making(err)
	}
	c, chosen, err := s.configToCreate(ctx, p)
	if err != nil {
		return nil, err
	}
	if p.beforeCreate != nil {
		if c.FirstSeq, err = p.beforeCreate(ctx); err != nil {
			return nil, err
		}
	}
	if stream, err = s.writeWithSize(ctx, p, c, nil, withConsumerLimitFallback(s.wire.FindOrMake)); err != nil {
		err = p.size.explain(wire.Making(err), c.MaxBytes)
		if chosen && c.Replicas > 1 && isLastingRefusal(err) {
			err = fmt.Errorf("%w. %s", err, fewerReplicasAdvice)
		}
		return nil, err
	}
	if info := stream.CachedInfo(); info.State.Msgs > 0 && info.Config.FirstSeq == c.FirstSeq {
		s.log.Warn("NATS had not loaded a stream; it was created again, and has kept the messages on the server's disk", "stream", p.name, "messages", info.State.Msgs)
	}
	return stream, nil
}

// ensure creates the stream of plan p if it is missing, and updates the stream if it differs from the plan.
func (s *Streams) ensure(ctx context.Context, p plan) error {
	stream, err := s.findOrCreate(ctx, p)
	if lacksRoom(err) {
		err = fmt.Errorf("%w%s", err, s.describeUnused(ctx))
	}
	if err != nil {
		return fmt.Errorf("stream %s cannot be set up: %w", p.name, err)
	}
	have := s.awaitLeader(ctx, p, stream.CachedInfo())
	if have.Config.Retention != jetstream.LimitsPolicy {
		return fmt.Errorf("stream %s exists with %s retention and was not created by Fairlead: rename the queue or remove the stream", p.name, have.Config.Retention)
	}
	if p.shared && p.size.configured == 0 && have.Config.Metadata[configuredSizeKey] == strconv.FormatInt(have.Config.MaxBytes, 10) {
		s.log.Warn("a shared stream keeps the size that another or an earlier configuration has set", "stream", p.name, "setting", p.size.setting, "max_bytes", have.Config.MaxBytes)
	}
	want, _ := p.desiredConfig(have.Config)
	if p.adjust != nil {
		if err := p.adjust(ctx, have, &want); err != nil {
			return fmt.Errorf("stream %s cannot be set up: %w", p.name, wire.Translate(err))
		}
	}
	if err := s.update(ctx, p, have, want); err != nil {
		return fmt.Errorf("stream %s %w: %w", p.name, ErrNotChanged, err)
	}
	return nil
}
