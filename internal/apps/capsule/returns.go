package capsule

import (
	"time"

	"github.com/fairlead/fairlead/internal/broker"
)

// returns tracks the jobs of one queue that the capsule has fetched, but could not deliver. That happens if a pull ends
// before the leader's reply arrives. Until those jobs are back in the queue, a take would get the jobs behind them.
type returns struct {
	sent, confirmed int
	deadline        time.Time // when to stop waiting for the confirmations
}

// pending reports whether the capsule is still waiting for the leader to requeue a job.
func (r *returns) pending(now time.Time) bool {
	return r.confirmed < r.sent && now.Before(r.deadline)
}

// returnJobs sends undelivered jobs back to queue s, in the order in which they were fetched.
func (c *Capsule) returnJobs(s *source, messages []*broker.Message, now time.Time) {
	if len(messages) == 0 {
		return
	}
	s.returns.sent += len(messages)
	s.returns.deadline = now.Add(settleTimeout)
	s.skipUntil = time.Time{} // the queue is no longer empty
	confirm := func() { c.update(func(time.Time) { s.returns.confirmed++ }) }
	go func() {
		for _, m := range messages {
			if c.o.Return != nil {
				c.o.Return(m, confirm)
			} else {
				c.o.Unused(m)
				confirm()
			}
		}
	}()
}
