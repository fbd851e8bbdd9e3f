package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/leader"
)

// This file sends requests to a queue's leader, and retries them during a failover.
//
// A request whose answer was lost may have been executed. Retrying it is safe, but the second answer does not count the
// jobs that the first request changed. Callers that report a count use [TrackLostAnswers] to detect this.
//
// It guarantees this:
//
//   - [Ask] returns within four seconds.
//   - [Purge] returns the number of removed jobs even after an error.
//
// Its limits:
//
//   - A request can be executed more than once.

const (
	// failoverTime is how long a change of leader may take.
	failoverTime = 4 * time.Second
	// retryPause is the delay before Ask retries a failed request.
	retryPause = 20 * time.Millisecond
	// Every running job may be asking while there is no leader. So the pause grows by retryPause for each callsPerPause calls
	// that are retrying, up to maxRetryPause.
	callsPerPause = 32
	maxRetryPause = time.Second
)

// ErrCountUnknown is returned when a cancellation or a purge found no jobs after an answer from the leader was lost.
// The unanswered attempt may have removed some.
var ErrCountUnknown = &api.Error{
	Code:    api.CodeOutcomeUnknown,
	Message: "no matching jobs remain. The agent cannot tell how many jobs this call removed, because a response from the queue's leader was lost",
}

// LeaderFunc sends one request to the leader of one queue, and waits for the answer.
type LeaderFunc func(context.Context, leader.Do) (*leader.Answer, error)

// leaderCaller repeats the requests of one agent. The zero value is ready to use, and it is safe for concurrent use.
type leaderCaller struct{ retrying atomic.Int64 }

// Ask sends a request through the given function, and retries until a queue's leader answers. It returns false if ctx
// ends or failoverTime passes first, or if the leader does not know the request.
func (c *leaderCaller) Ask(ctx context.Context, send LeaderFunc, request leader.Do) (_ *leader.Answer, ok bool) {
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
		if errors.Is(err, leader.ErrUnknownRequest) || !c.pause(ctx) {
			return nil, false
		}
	}
}

// pause waits until the next try, and returns false if ctx ends first.
func (c *leaderCaller) pause(ctx context.Context) bool {
	calls := c.retrying.Add(1)
	defer c.retrying.Add(-1)
	select {
	case <-time.After(min(retryPause*time.Duration(1+calls/callsPerPause), maxRetryPause)):
		return true
	case <-ctx.Done():
		return false
	}
}

type lostAnswerKey struct{}

// TrackLostAnswers lets the caller learn whether a retried request might have been executed more than once. It returns
// a derived context and a flag. [leaderCaller.Ask] sets the flag if it is called with that context and loses the answer to a request
// that the leader might have executed.
func TrackLostAnswers(ctx context.Context) (context.Context, *atomic.Bool) {
	lost := new(atomic.Bool)
	return context.WithValue(ctx, lostAnswerKey{}, lost), lost
}

// Purge removes the waiting jobs that p selects, and also cancels running jobs if p.Cancel is set. The leader handles a
// limited batch for each request, so Purge repeats the request until no job is left or p.Most is reached. It returns
// the totals so far, even after an error.
func Purge(ctx context.Context, ask LeaderFunc, p leader.Purge) (total leader.Answer, err error) {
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
