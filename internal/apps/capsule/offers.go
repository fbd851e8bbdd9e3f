package capsule

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// offerAfter is the number of failed attempts in a row after which a single active consumer offers its lease to
	// others. It is low because the consumer's next job is the same one, whose attempts it would soon use up.
	offerAfter = 2
	// offerTime is how long the capsule then ranks behind all other candidates for that lease, beyond the wait for the
	// failed job's retry. It cannot show that it has recovered without the lease, so it gets another chance afterwards.
	offerTime = 30 * time.Second
)

// offerLease is called for each failed attempt of a job of s. If the capsule holds that queue's consumer lease and keeps
// failing, it starts a hand-over. It does so at once, so that it does not fetch the job's next attempt meanwhile.
//
// The queue has its own count of failures. A long backoff outlasts the capsule's streak, and other queues' acks end that.
func (c *Capsule) offerLease(s *source, retryWait time.Duration, now time.Time) {
	s.failedInARow++
	if s.tenure == nil || c.failingAfter == 0 || max(c.streak.failures, s.failedInARow) < offerAfter || c.o.Offer == nil {
		return
	}
	if until := now.Add(retryWait).Add(offerTime); until.After(s.offeredUntil) {
		s.offeredUntil = until
	}
	s.handOver = true
	c.callbacks.Post(func() { c.o.Offer(s.name) })
}

// reportOffers calls Options.Offers if the list of offered leases has changed.
func (c *Capsule) reportOffers(now time.Time) {
	var queues []string
	for _, s := range c.sources {
		if now.Before(s.offeredUntil) {
			queues = append(queues, s.name)
		}
	}
	if !slices.Equal(queues, c.reportedOffers) {
		c.reportedOffers = queues
		c.callbacks.Post(func() { c.o.Offers(queues) })
	}
}

// longestWait returns how long the failed job m can wait for its retry. The other arguments are those of [Capsule.Failed].
func longestWait(s *source, m *broker.Message, how queue.Result, wait time.Duration) time.Duration {
	backoff := s.def.Retry.Backoff
	switch {
	case wait != queue.Backoff:
		return wait
	case how == queue.Reject || len(backoff) == 0 || m.Attempt == m.MaxAttempts:
		return 0
	case how == queue.Lost && s.def.SingleActiveConsumer: // the job returns at once
		return 0
	}
	// Excused attempts do not count towards the backoff, so any of the earlier values may apply.
	return time.Duration(float64(slices.Max(backoff[:min(max(m.Attempt, 1), len(backoff))])) * (1 + s.def.Retry.Jitter))
}
