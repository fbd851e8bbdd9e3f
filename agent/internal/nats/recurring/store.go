package recurring

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/config"
)

const (
	// conflictTimeout is how long a call goes on while others change the same schedules.
	conflictTimeout = 10 * time.Second
	// maxConflictPause bounds the random pause between its attempts.
	maxConflictPause = 100 * time.Millisecond
	// limitMargin is how far below its limit a tenant must be for its schedules to be created concurrently.
	limitMargin = 512
)

var (
	// ErrTooMany says that a tenant has as many schedules as its queue allows. Nothing was stored.
	ErrTooMany = errors.New("the tenant has too many schedules")
	// ErrStreamLost says that the stream is missing, although the bucket knows of schedules in it.
	ErrStreamLost = errors.New("the stream with the queue's schedules does not exist; " + wire.MissingAdvice)
)

// Store holds the schedules that were set for one queue through the API. Its fields do not change. It is safe for several goroutines
// and agents. Errors wrap those of package wire.
type Store struct {
	Wire       *wire.Wire
	Names      names.Names
	Bucket     Bucket
	Tombstones Tombstones
	Queue      string
	// Ensure creates the stream, or brings it to what the definition says.
	Ensure func(ctx context.Context, def config.Queue) error
}

func (s *Store) stream() string { return s.Names.ScheduleStream(s.Queue) }
func (s *Store) prefix() string { return s.Names.SchedulePrefix(s.Queue) }

func (s *Store) subject(ref timetable.Ref) (string, error) {
	end, err := subjectSuffix(ref)
	return s.prefix() + end, err
}

// filter matches the schedules of a tenant.
func (s *Store) filter(key string) (string, error) {
	token, err := names.EncodeKey(key)
	return s.prefix() + token + ".*", err
}

// ignoreUnusedStream returns nil for the error that the stream does not exist, unless it should.
func (s *Store) ignoreUnusedStream(err error) error {
	if !errors.Is(err, wire.ErrStreamMissing) {
		return err
	}
	if summary, _ := s.Summary(); summary.Count > 0 {
		return ErrStreamLost
	}
	return nil
}

// info describes the stream. It returns nil if the queue has never used it, and it does not exist or this identity may not see it.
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

// read is Get with all errors. If it finds a deleted schedule that NATS has revived, it deletes that again.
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

// write stores a message of encode, and returns its sequence.
func (s *Store) write(ctx context.Context, m *nats.Msg) (uint64, error) {
	ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { s.Wire.Write(m, done) })
	return ack.Sequence, err
}

// Put creates or replaces a schedule, and returns it as it is stored. It ignores the progress of wanted. It writes nothing if the
// schedule is stored already. After [wire.ErrOutcomeUnknown] it is safe to call it again.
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

// creationCondition returns the condition under which a new schedule keeps its tenant within a limit; 0 is none. Near the limit, the condition is
// that no schedule of the tenant was written since they were counted.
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
	switch created, err := s.read(ctx, ref); { // another process may have set the same schedule since the caller looked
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

// retryConflicts repeats an attempt while it meets concurrent changes.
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
