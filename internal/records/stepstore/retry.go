package stepstore

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// heirMargin is the free space, in bytes, that a retry asks for. It leaves room for other writers meanwhile.
	heirMargin = 16 << 10
	// holdLife is how long a hold keeps steps if no heir follows it. It far exceeds the time limits of a retry's requests.
	holdLife = time.Minute
)

// ErrDropped means that a ring has deleted the steps of a failed job, so its retry would run them again.
var ErrDropped = errors.New("the job's steps were deleted to make room")

// HoldForRetry is like [Store.PrepareHeir], but also holds the steps for the retry of the dead letter of job seq. It can
// return [ErrDropped]. The answer counts only if the caller still finds the dead letter afterwards.
func (s *Store) HoldForRetry(ctx context.Context, o Owner, seq uint64) (hasSteps bool, err error) {
	if hasSteps, err = s.PrepareHeir(ctx, o); hasSteps && err == nil {
		err = s.hold(ctx, o, seq)
	}
	if errors.Is(err, wire.ErrQueueFull) {
		err = ErrFull
	}
	if err != nil {
		return hasSteps, err
	}
	dropped, err := s.WereDropped(ctx, o.Key, seq) // after the hold: see the package comment
	if dropped {
		err = ErrDropped
	} else if errors.Is(err, wire.ErrStreamMissing) {
		err = nil
	}
	return hasSteps, err
}

// PrepareHeir reports whether the owner has steps that a retry can pass on. A missing stream counts as empty. If the
// stream has no room for the record of an heir, it returns [ErrFull], so that the retry can fail before it queues a job.
func (s *Store) PrepareHeir(ctx context.Context, o Owner) (hasSteps bool, err error) {
	n, err := s.Wire.CountSubjects(ctx, s.stream(), s.subject(stepToken, o.Key, o.Job(), "*"))
	if errors.Is(err, wire.ErrStreamMissing) {
		return false, nil
	} else if n == 0 || err != nil {
		return false, err
	}
	info, err := s.Wire.Info(ctx, s.stream(), "", 0)
	if err == nil && info.Config.MaxBytes > 0 && int64(info.State.Bytes) > info.Config.MaxBytes-heirMargin {
		err = ErrFull
	}
	return true, err
}

// hold stores or renews the hold for the dead letter of job seq. Retries that keep failing leave only one message.
func (s *Store) hold(ctx context.Context, o Owner, seq uint64) error {
	subject := s.subject(holdToken, o.Key, o.Job(), strconv.FormatUint(seq, 10))
	earlier, err := s.create(ctx, &nats.Msg{Subject: subject, Header: wire.ExpectLast(0)})
	if earlier == nil || time.Since(earlier.Time) < holdLife/4 {
		return err
	}
	renewed, err := wire.Await(ctx, func(done func(wire.PubAck, error)) {
		s.Wire.Write(&nats.Msg{Subject: subject, Header: nats.Header{}}, done)
	})
	if err == nil {
		_, err = s.Wire.Purge(ctx, s.stream(), renewed.Sequence, subject)
	}
	return err
}

// isHeld reports whether a retry may be about to record an heir. subjects lists all messages of one owner.
func (s *Store) isHeld(ctx context.Context, subjects []string) (bool, error) {
	var newestHeir, newestHold uint64
	var holdSubject string
	for _, subject := range subjects {
		switch a, _ := s.parseSubject(subject); {
		case a.kind == heirToken:
			newestHeir = max(newestHeir, a.seq)
		case a.kind == holdToken && a.seq > newestHold:
			newestHold, holdSubject = a.seq, subject
		}
	}
	if newestHold == 0 || newestHeir > newestHold { // an heir has a higher sequence than the job that it retries
		return false, nil
	}
	m, err := s.Wire.Read(ctx, s.stream(), wire.Look{Last: holdSubject})
	if errors.Is(err, wire.ErrUnreadable) { // a damaged message must not stop a sweep
		return false, nil
	}
	return m != nil && time.Since(m.Time) < holdLife, err
}
