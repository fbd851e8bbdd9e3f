package recurring

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// conflictTimeout is how long a call keeps retrying after conflicts with concurrent changes.
	conflictTimeout = 10 * time.Second
	// maxConflictPause is the upper limit of the random backoff between those retries.
	maxConflictPause = 100 * time.Millisecond
	// limitMargin is how far a tenant must be below its schedule limit for its schedules to be created concurrently.
	// Closer to the limit, creations are serialized.
	limitMargin = 512
)

var (
	// ErrTooMany is returned when a tenant already has as many schedules as its queue allows. Nothing was stored.
	ErrTooMany = errors.New("the tenant has too many schedules")
	// ErrStreamLost is returned when the schedule stream is missing, although the coordination bucket records that it
	// has schedules.
	ErrStreamLost = errors.New("the stream with the queue's schedules does not exist; " + wire.MissingAdvice)
)

// Store reads and writes the schedules that were set for one queue through the API. Its fields must not change. It is
// safe for concurrent use, also by several agents. Its errors wrap those of package wire.
type Store struct {
	Wire       *wire.Wire
	Names      names.Names
	Bucket     Bucket
	Tombstones Tombstones
	Queue      string
	// Ensure creates the schedule stream, or updates it to match the queue's definition.
	Ensure func(ctx context.Context, def config.Queue) error
	// Replicas returns the number of replicas of a queue whose definition leaves it open. If it is nil, that is 1.
	Replicas func(def config.Queue) int
}

func (s *Store) stream() string { return s.Names.ScheduleStream(s.Queue) }
func (s *Store) prefix() string { return s.Names.SchedulePrefix(s.Queue) }

func (s *Store) subject(ref timetable.Ref) (string, error) {
	end, err := subjectSuffix(ref)
	return s.prefix() + end, err
}

// filter returns the subject filter that matches all schedules of a tenant.
func (s *Store) filter(key string) (string, error) {
	token, err := names.EncodeKey(key)
	return s.prefix() + token + ".*", err
}

// ignoreUnusedStream suppresses the error that the schedule stream is missing, because a queue without schedules needs
// no stream. If the queue is known to have schedules, it returns [ErrStreamLost] instead. It returns other errors
// unchanged.
func (s *Store) ignoreUnusedStream(err error) error {
	if !errors.Is(err, wire.ErrStreamMissing) {
		return err
	}
	if summary, _ := s.Summary(); summary.Count > 0 {
		return ErrStreamLost
	}
	return nil
}

// info returns the state of the schedule stream. It returns nil without an error in two cases:
//
//   - The stream is missing, and the queue has no recorded schedules.
//   - The agent lacks the permission to see the stream, and the queue has never used it.
func (s *Store) info(ctx context.Context) (*wire.StreamInfo, error) {
	_, used := s.Summary()
	if !used {
		defer s.Wire.Optional(rights.Publish, "$JS.API.STREAM.INFO."+s.stream())()
	}
	info, err := s.Wire.Info(ctx, s.stream(), "", 0)
	switch {
	case err == nil:
		return info, nil
	case !used && errors.Is(err, nats.ErrPermissionViolation):
		return nil, nil
	}
	return nil, s.ignoreUnusedStream(err)
}

// Get returns a schedule, or nil if there is none.
func (s *Store) Get(ctx context.Context, ref timetable.Ref) (*Schedule, error) {
	found, err := s.read(ctx, ref)
	return found, s.ignoreUnusedStream(err)
}

// read returns a schedule, or nil if there is none. Unlike Get, it always reports a missing stream as an error. If it
// finds a deleted schedule that a crash of NATS has brought back, it deletes that schedule again.
func (s *Store) read(ctx context.Context, ref timetable.Ref) (*Schedule, error) {
	subject, err := s.subject(ref)
	if err != nil {
		return nil, err
	}
	m, err := s.Wire.Read(ctx, s.stream(), wire.Look{Last: subject})
	if m == nil {
		return nil, err
	}
	if s.isRevived(ref, m) {
		_, err = s.Wire.Delete(ctx, s.stream(), m.Seq)
		return nil, err
	}
	return decode(ref, m), nil
}

// write stores an encoded schedule in the stream, and returns the message's sequence.
func (s *Store) write(ctx context.Context, m *nats.Msg) (uint64, error) {
	ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { s.Wire.Write(m, done) })
	return ack.Sequence, err
}

// Put creates or replaces a schedule, and returns the stored version. It ignores wanted.Progress, and writes nothing if
// an identical schedule is already stored. It is safe to call again after [wire.ErrOutcomeUnknown].
func (s *Store) Put(ctx context.Context, def *config.Queue, wanted Schedule) (stored *Schedule, err error) {
	put := func() (err error) {
		stored, err = s.putOnce(ctx, def, wanted)
		return err
	}
	if err = retryConflicts(ctx, put); errors.Is(err, wire.ErrStreamMissing) {
		if err = s.Ensure(ctx, *def); err == nil {
			err = retryConflicts(ctx, put)
		}
	}
	return stored, err
}

// putOnce makes one compare-and-set attempt to store a schedule. It returns [wire.ErrConflict] if a concurrent write
// interferes. If this is the queue's first schedule, putOnce first stores the [Summary] record, whose existence tells
// the leader to watch the stream.
func (s *Store) putOnce(ctx context.Context, def *config.Queue, wanted Schedule) (*Schedule, error) {
	old, err := s.read(ctx, wanted.Ref)
	if err != nil {
		return nil, err
	}
	if _, used := s.Summary(); !used {
		if err := s.putSummary(ctx, Summary{}); err != nil {
			return nil, err
		}
	}
	var condition nats.Header
	if old != nil {
		condition = wire.ExpectLast(old.revision)
	} else if condition, err = s.creationCondition(ctx, wanted.Ref, def.Limits.MaxSchedulesPerKey); err != nil {
		return nil, err
	}
	next, changed := wanted.replacing(old, wallClock())
	if !changed {
		return next, nil
	}
	subject, _ := s.subject(next.Ref) // cannot fail: read has checked it
	m := encode(subject, next, condition)
	if err := s.checkReserve(ctx, def, m, old); err != nil {
		return nil, err
	}
	_, err = s.write(ctx, m)
	return next, err
}

// creationCondition returns the compare-and-set headers with which to create a schedule without exceeding the tenant's
// limit on schedules. A limit of 0 means no limit. It returns [ErrTooMany] if the tenant has reached the limit, and
// [wire.ErrConflict] if it finds that the schedule exists by now.
//
// The headers depend on how many schedules the tenant has:
//
//   - Within limitMargin of the limit, they require that none of the tenant's schedules has been written since the
//     count. So only one of several concurrent creations succeeds.
//   - Further from the limit, they require only that this schedule does not exist. So the limit can be exceeded if more
//     than limitMargin schedules are created concurrently.
func (s *Store) creationCondition(ctx context.Context, ref timetable.Ref, limit int64) (nats.Header, error) {
	if limit == 0 {
		return wire.ExpectLast(0), nil
	}
	if limit > limitMargin { // counting all tenants takes constant time, and counting one does not
		info, err := s.Wire.Info(ctx, s.stream(), "", 0)
		if err != nil || int64(info.State.Messages) < limit-limitMargin {
			return wire.ExpectLast(0), err
		}
	}
	filter, err := s.filter(ref.Key)
	if err != nil {
		return nil, err
	}
	newest, err := s.Wire.Read(ctx, s.stream(), wire.Look{Last: filter})
	if err != nil {
		return nil, err
	}
	count, err := s.Wire.CountSubjects(ctx, s.stream(), filter)
	if err != nil || int64(count) < limit-limitMargin {
		return wire.ExpectLast(0), err
	}
	switch created, err := s.read(ctx, ref); { // another process may have created it since the caller's read
	case err != nil:
		return nil, err
	case created != nil:
		return nil, wire.ErrConflict
	case int64(count) >= limit:
		return nil, ErrTooMany
	case newest == nil:
		newest = &wire.Stored{}
	}
	condition := wire.ExpectLast(newest.Seq)
	condition.Set("Nats-Expected-Last-Subject-Sequence-Subject", filter)
	return condition, nil
}

// retryConflicts calls the given function repeatedly, with a random exponential backoff, for as long as it returns
// [wire.ErrConflict]. It gives up after conflictTimeout, or when ctx ends.
func retryConflicts(ctx context.Context, attempt func() error) error {
	end := time.Now().Add(conflictTimeout)
	for pause := time.Millisecond; ; pause = min(2*pause, maxConflictPause) {
		err := attempt()
		if !errors.Is(err, wire.ErrConflict) || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(rand.N(pause)):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
