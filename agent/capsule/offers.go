package capsule

import (
	"slices"
	"time"
)

const (
	// offerAfter is the number of failed attempts in a row after which a single active consumer offers its lease to
	// others. It is low because the consumer's next job is the same one, whose attempts it would soon use up.
	offerAfter = 2
	// offerTime is how long the capsule then ranks behind all other candidates for that lease. It cannot show that it
	// has recovered without the lease, so it gets another chance afterwards.
	offerTime = 30 * time.Second
)

// offerLease is called for each failed attempt of a job of s. If the capsule holds that queue's consumer lease and keeps
// failing, it starts a hand-over. It does so at once, so that it does not fetch the job's next attempt meanwhile.
func (c *Capsule) offerLease(s *source, now time.Time) {
	if s.tenure == nil || c.failingAfter == 0 || c.streak.failures < offerAfter || c.o.Offer == nil {
		return
	}
	s.handOver, s.offeredUntil = true, now.Add(offerTime)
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
