package delivery

import "time"

// Stats are totals since the book was made, and the number of deliveries that it holds now. An [Observer] hears how each one ends.
type Stats struct {
	InFlight int // live, or the outcome is still due
	Live     int // in apps' hands
	Sessions int // with a name

	Handed      uint64 // deliveries
	Acked       uint64 // finished by an app's ack
	Damaged     uint64 // rejected here because their payload could not be read
	Extended    uint64
	Unavailable uint64 // settlements without a known outcome
	Late        uint64 // messages that were not handed out because their tenure was over, or about to be
	TooLate     uint64 // messages that were not handed out because they had expired a moment before
}

// Stats returns the book's numbers.
func (b *Book) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.counts
	s.InFlight = b.InFlight()
	s.Live = len(b.byMessage)
	s.Sessions = len(b.sessions)
	return s
}

// Health tells hung apps from long jobs, for the deliveries of one queue.
type Health struct {
	Overdue int           // cancelled or timed out, and their apps have not stopped
	Silence time.Duration // the longest time that one has gone without an extension
}

// Health returns the health of the queues that have live deliveries.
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
