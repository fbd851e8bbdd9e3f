package repair

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// backlogPatience is how long a retry or a purge waits for the next failed job to become a dead letter. The leader's agent can take
	// a second to see that there is room.
	backlogPatience = 3 * time.Second
	// roomPatience is how long the retry of a backlog waits for running jobs to make room for one dead letter.
	roomPatience = 10 * time.Second
	// maxCallTime ends a call that retries a backlog in pages, so that its client can show the progress.
	maxCallTime  = 5 * time.Second
	pollInterval = 50 * time.Millisecond
)

// backlog describes the failed jobs that stay in their queue, because the dead letters have no room. Each retried dead
// letter makes room for one of them.
type backlog struct {
	failedUntil time.Time       // the retry includes those that had failed by this time; zero if it includes none
	endsAt      time.Time       // when this call returns its cursor; zero means that it does not
	gaveUp      map[string]bool // the tenants for which this call has found no room
}

func (b *backlog) isCallOver() bool { return !b.endsAt.IsZero() && time.Now().After(b.endsAt) }

// findBacklog decides whether the request includes a backlog. One that names a time has selected only dead letters.
func (r *retry) findBacklog(ctx context.Context, request api.DeadRetry) {
	r.backlog.failedUntil = request.FailedUntil
	if request.All && request.Until == 0 && request.FailedUntil.IsZero() && request.DiedUntil.IsZero() {
		r.backlog.failedUntil = r.backlogEnd(ctx, request.Key)
	}
	if !r.backlog.failedUntil.IsZero() && request.Max > 0 {
		r.backlog.endsAt = time.Now().Add(maxCallTime)
	}
}

// backlogEnd returns the leader's time if failed jobs of the tenant wait for room, and otherwise the zero time. A nil key
// means all tenants.
func (s *Service) backlogEnd(ctx context.Context, key *string) time.Time {
	if a := s.AskAboutFailed(ctx, leader.FailedQuery{Key: key}); a != nil && a.Waiting {
		return a.Now.UTC()
	}
	return time.Time{}
}

// retryBacklog retries the jobs of the backlog as they become dead letters.
func (r *retry) retryBacklog(ctx context.Context, filter deadletters.Filter) (complete bool, err error) {
	filter.FailedUntil = r.backlog.failedUntil
	return r.followBacklog(ctx, filter, &r.left, func(last uint64) (bool, error) { return r.retryUpTo(ctx, filter, last) })
}

// followBacklog calls takeUpTo with the position of the newest dead letter, again and again, while the jobs that had failed
// by filter.FailedUntil become dead letters. takeUpTo lowers left for each letter, and reports whether it has got that far.
//
// The backlog is complete once no job is left, or none finds room, because the dead letters that the filter does not
// select take it.
func (s *Service) followBacklog(ctx context.Context, filter deadletters.Filter, left *int, takeUpTo func(last uint64) (bool, error)) (complete bool, err error) {
	for progressAt := time.Now(); ; {
		// In this order, a job that no longer waits is among the dead letters.
		answer := s.AskAboutFailed(ctx, leader.FailedQuery{Key: filter.Key, Until: filter.FailedUntil})
		last, err := s.Broker.Dead.Last(ctx, s.Queue.Name)
		if err != nil {
			return false, err
		}
		before := *left
		if complete, err = takeUpTo(last); !complete {
			return false, err
		}
		if *left < before {
			progressAt = time.Now()
		}
		switch stalled := time.Since(progressAt) >= backlogPatience; {
		case stalled && answer == nil:
			return false, wire.Explain(wire.ErrUnavailable, "the queue's leader does not say whether more failed jobs wait: run the command again")
		case stalled, answer != nil && !answer.Waiting:
			return true, nil
		case !pause(ctx):
			return false, context.Cause(ctx)
		}
	}
}

// retryWithRoom is like retryLetter. If failed jobs fill the queue, it has the leader move some to the dead letters. In a
// backlog, it also waits for running jobs to make room, because a backlog is larger than its queue.
func (r *retry) retryWithRoom(ctx context.Context, d *deadletters.Letter) error {
	for began, settled := time.Now(), false; ; {
		err := r.retryLetter(ctx, d)
		refusal, ok := errors.AsType[*api.Error](err)
		if !ok || refusal.Code != api.CodeQueueFull || r.backlog.gaveUp[d.Key] {
			return err
		}
		query := leader.FailedQuery{MakeRoom: true}
		if wire.IsTenantLimit(refusal.Reason) {
			query.Key = &d.Key
		}
		a := r.AskAboutFailed(ctx, query)
		inBacklog := !r.backlog.failedUntil.IsZero()
		// A worker between two jobs must not look like no worker, so a backlog gets one more try.
		hopeful := a != nil && (a.Moved || a.Waiting && time.Since(began) < backlogPatience || inBacklog && (a.Working || !settled))
		if !hopeful || time.Since(began) >= roomPatience || !a.Moved && !pause(ctx) {
			r.backlog.giveUp(d.Key)
			return err
		}
		settled = !a.Working && !a.Moved
	}
}

func (b *backlog) giveUp(key string) {
	if b.gaveUp == nil {
		b.gaveUp = map[string]bool{}
	}
	b.gaveUp[key] = true
}

// pause waits for pollInterval. It returns false if the context has ended.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(pollInterval):
		return true
	case <-ctx.Done():
		return false
	}
}
