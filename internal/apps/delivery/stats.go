package delivery

import "time"

// Stats holds a Book's current numbers of deliveries and sessions, and its totals since it was created. Use an
// [Observer] to learn how each delivery ends.
type Stats struct {
	InFlight int // deliveries that are live, or whose outcome is pending
	Live     int // jobs that apps hold, or whose ack is not confirmed yet
	Sessions int // sessions that have an id

	Handed      uint64 // jobs delivered
	Acked       uint64 // jobs finished by an app's ack
	Damaged     uint64 // jobs that the agent rejected because their payload was unreadable
	Extended    uint64
	Unavailable uint64 // settlements without a known outcome
	Late        uint64 // jobs withheld because their consumer lease had expired, or was about to
	TooLate     uint64 // jobs withheld because they had just expired
}

// Stats returns a snapshot of the registry's counters.
func (b *Book) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.counts
	s.InFlight = b.InFlight()
	s.Live = len(b.byMessage)
	s.Sessions = len(b.sessions)
	return s
}

// Health summarises the live deliveries of one queue. It helps to distinguish hung apps from long-running jobs.
type Health struct {
	Overdue int           // jobs that were cancelled or timed out, and whose apps have not stopped
	Silence time.Duration // the longest time that a job has gone without a lease extension
}

// Health returns a summary for each queue that has live deliveries, by queue name.
func (b *Book) Health() map[string]Health {
	b.mu.Lock()
	defer b.mu.Unlock()
	all, now := map[string]Health{}, b.now()
	for at, e := range b.byMessage { // sums and maxima do not depend on the order
		if e.state != live {
			continue
		}
		h := all[at.queue]
		h.Silence = max(h.Silence, now-e.renewedAt)
		if e.revoked != "" {
			h.Overdue++
		}
		all[at.queue] = h
	}
	return all
}
