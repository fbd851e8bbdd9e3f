package streams

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// schedulePlan returns the desired configuration of the stream for a queue's schedules. The stream stores the schedules
// that were set through the API, each as one message.
func (s *Streams) schedulePlan(q config.Queue) plan {
	return plan{name: s.names.ScheduleStream(q.Name), queue: &q, size: size{"storage.schedule_bytes", q.Storage.ScheduleBytes, scheduleBytes}, configure: func(c *jetstream.StreamConfig) {
		setCommonConfig(c, q, "Fairlead schedules of queue "+q.Name, s.names.SchedulePrefix(q.Name)+">")
		c.Compression = jetstream.NoCompression // each tick reads one message, and would have to decompress a whole block
		c.Discard, c.MaxMsgsPerSubject = jetstream.DiscardNew, 1
		c.Duplicates = time.Second // writes have no ids
		c.AllowDirect = true
	}}
}

// ErrNoScheduleStream reports that a queue has no stream for schedules, and that this agent may not create streams.
var ErrNoScheduleStream = errors.New("the stream for schedules does not exist, and this agent runs with --no-setup")

// EnsureSchedules creates a queue's schedule stream, or updates it to match the definition. [Streams.Ensure] skips this
// stream, so that the queue still works for a NATS user without permission to use the stream.
func (s *Streams) EnsureSchedules(ctx context.Context, q config.Queue) error {
	if !s.Fixed {
		return s.ensureOnDemand(ctx, s.schedulePlan(q))
	}
	_, err := wire.Roughly(s.wire.Stream(ctx, s.names.ScheduleStream(q.Name)))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("%w: set limits.max_schedules_per_key on queue %s, and run fairlead setup", ErrNoScheduleStream, q.Name)
	}
	return err
}

// SetUpSchedules creates or updates the schedule streams of the queues in advance. Later, an agent may lack the
// permission to create streams, or NATS the room.
//
// The stream is optional for a queue without limits.max_schedules_per_key, which might never use it. An optional stream
// is created only if this NATS user is allowed to create it, and the account limits neither the number of streams nor
// the size of each. A failure to set up an optional stream is only logged.
func (s *Streams) SetUpSchedules(ctx context.Context, queues []config.Queue) error {
	var streams []string
	for _, q := range queues {
		streams = append(streams, s.names.ScheduleStream(q.Name))
	}
	v := s.startSurvey(ctx, nil, streams)
	defer v.Close()
	done := s.wire.Optional(rights.Publish, "$JS.API.INFO")
	a, err := s.fetchAccount(ctx)
	done()
	create := func(q config.Queue) bool {
		return err == nil && !a.allowanceFor(s.expectedConfig(s.schedulePlan(q), q)).limitsStreams()
	}
	independent := func(q config.Queue) bool { return v.newAndUnsized(s.schedulePlan(q)) }
	var errs []error
	s.setUpInBatches(ctx, queues, independent, func(q config.Queue) error {
		switch p := s.schedulePlan(q); {
		case v.matches(p):
			return nil
		case rights.KindSchedules.NeededBy(q):
			return s.EnsureSchedules(ctx, q)
		case v.awaitResult(p.name).missing && !create(q):
			return nil
		}
		return s.ensureOptionalSchedules(ctx, q, create(q))
	}, func(q config.Queue, err error) {
		if rights.KindSchedules.NeededBy(q) {
			errs = append(errs, err)
		} else if err != nil {
			s.log.Warn("the stream for schedules could not be set up; the queue works without it", "queue", q.Name, "error", err)
		}
	})
	return errors.Join(errs...)
}

// limitsStreams reports whether the account limits the number of streams, or requires or limits the size of each. In
// such an account, an optional stream would use capacity that later streams may need.
func (a allowance) limitsStreams() bool {
	return a.Limits.MaxStreams > 0 || a.Limits.MaxBytesRequired || a.perStream != math.MaxInt64
}

// ensureOptionalSchedules sets up the schedule stream of a queue whose definition does not require one. It updates an
// existing stream, but creates a missing one only if the create argument is true. It does nothing if this NATS user is
// not allowed to inspect the stream.
func (s *Streams) ensureOptionalSchedules(ctx context.Context, q config.Queue, create bool) error {
	name := s.names.ScheduleStream(q.Name)
	done := s.wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+name)
	_, err := wire.Roughly(s.wire.Stream(ctx, name))
	done()
	if missing := errors.Is(err, jetstream.ErrStreamNotFound); errors.Is(err, nats.ErrPermissionViolation) || missing && !create {
		return nil
	}
	defer s.wire.Optional(rights.Publish, "$JS.API.STREAM.CREATE."+name)()
	return s.EnsureSchedules(ctx, q)
}
