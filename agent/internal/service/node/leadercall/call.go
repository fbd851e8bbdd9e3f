package leadercall

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/leader"
)

const (
	// failoverTime is how long a change of leader may take.
	failoverTime = 4 * time.Second
	// retryPause is the time between two tries.
	retryPause = 20 * time.Millisecond
)

// ErrCountUnknown answers a cancellation or a purge that has found nothing, perhaps because its first try had worked.
var ErrCountUnknown = &api.Error{
	Code:    api.CodeOutcomeUnknown,
	Message: "no matching jobs remain. The agent cannot tell how many jobs this call removed, because a response from the queue's leader was lost",
}

// Func sends one request to the leader of one queue, and waits for the answer.
type Func func(context.Context, leader.Do) (*leader.Answer, error)

// Ask repeats a request until a leader answers. ok is false if none has answered when a failover should be over, or when ctx ends.
func Ask(ctx context.Context, send Func, request leader.Do) (_ *leader.Answer, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, failoverTime)
	defer cancel()
	for {
		answer, err := send(ctx, request)
		if err == nil {
			return answer, true
		}
		if lost, tracked := ctx.Value(lostAnswerKey{}).(*atomic.Bool); tracked && errors.Is(err, leader.ErrAnswerLost) {
			lost.Store(true)
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, false
		}
	}
}

type lostAnswerKey struct{}

// TrackLostAnswers returns a context and a flag. [Ask] sets the flag when it repeats a request that a leader may have carried out.
func TrackLostAnswers(ctx context.Context) (context.Context, *atomic.Bool) {
	lost := new(atomic.Bool)
	return context.WithValue(ctx, lostAnswerKey{}, lost), lost
}

// Purge removes waiting jobs, and with p.Cancel running ones too. A leader does a bounded part for each request, so Purge asks until
// nothing is left or p.Most is reached. It returns the totals, also with an error.
func Purge(ctx context.Context, ask Func, p leader.Purge) (total leader.Answer, err error) {
	limit := p.Most
	for {
		answer, err := ask(ctx, leader.Do{Purge: &p})
		if err != nil {
			return total, err
		}
		total.Removed += answer.Removed
		total.Running += answer.Running
		total.Until = answer.Until
		left := limit - total.Removed - total.Running
		if answer.Next == 0 || limit > 0 && left <= 0 {
			return total, nil
		}
		p.Until, p.From, p.Most = answer.Until, answer.Next, max(left, 0)
	}
}
