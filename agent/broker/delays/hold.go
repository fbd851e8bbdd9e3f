package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// maxHold is how long a flood is held back while JetStream shows no progress.
	maxHold = 2 * time.Second
	// holdRecoveryFactor is how many times as long as it was held back a flood must run to make up for that.
	holdRecoveryFactor = 8
	// maxSearchSize is the most scheduled messages of one class that the mover searches for the earliest.
	maxSearchSize = 10_000
	// searchCacheTTL is how long the result serves at least, unless its time comes.
	searchCacheTTL = 100 * time.Millisecond
)

// hold accounts for the time that a flood waits for urgent messages which JetStream has yet to bring. JetStream runs at most four times
// a second, so with a steady flow of urgent messages one is always late: without a budget the flood would starve.
type hold struct {
	since time.Time // when the present hold began; zero if there is none
	last  time.Time // up to when debt is counted
	debt  time.Duration
	seq   uint64 // the stream's last sequence then
}

func (h *hold) active() bool { return !h.since.IsZero() }

// update counts the time since the last call, and reports whether the flood may be held back now.
func (h *hold) update(now time.Time) bool {
	passed := now.Sub(h.last)
	h.last = now
	if h.active() {
		h.debt = min(h.debt+passed, maxHold)
		return h.debt < maxHold
	}
	h.debt = max(h.debt-passed/holdRecoveryFactor, 0)
	return h.debt <= maxHold*3/4 // a shorter hold would end before JetStream's next run
}

// upcoming is the earliest scheduled message of a class.
type upcoming struct {
	first      names.Delayed // zero if there is none, or too many to search
	seq        uint64        // the stream's last sequence when it was searched
	validUntil time.Time     // newer messages are ignored so long
}

func (u upcoming) isLate(now time.Time) bool { return !u.first.At.IsZero() && !u.first.At.After(now) }

// shouldHoldBack reports whether the next batch must wait, because the time of a more urgent message has come.
func (m *mover) shouldHoldBack(ctx context.Context) (bool, error) {
	if err := m.discountHold(ctx); err != nil {
		return false, err
	}
	flood := m.backlog.next() != nil && m.streak+m.backlog.size > batchSize
	var late bool
	var err error
	if m.hold.update(time.Now()) && flood {
		late, err = m.urgentIsLate(ctx)
	}
	switch {
	case !late:
		m.hold.since = time.Time{}
	case !m.hold.active():
		m.hold.since, m.hold.seq = time.Now(), m.info.State.LastSeq
	}
	return late, err
}

// discountHold leaves the time since the last look uncounted if JetStream is still bringing messages from before the hold. Those run out.
func (m *mover) discountHold(ctx context.Context) error {
	if !m.hold.active() || m.hold.seq == m.info.State.LastSeq {
		return nil
	}
	look := wire.Look{Seq: m.hold.seq + 1, Filter: m.Names.DelayPrefix(m.queue) + names.DueToken + ".>"}
	s, err := m.Wire.Read(ctx, m.Names.DelayStream(m.queue), look)
	if d, ok := m.parse(s); ok && d.At.Before(m.hold.since) {
		m.hold.last = time.Now()
	}
	m.hold.seq = m.info.State.LastSeq
	return err
}

// urgentIsLate reports whether a message above the level whose turn it is remains scheduled after its time.
func (m *mover) urgentIsLate(ctx context.Context) (bool, error) {
	searched := false
	for _, class := range m.classesAbove(m.currentLevel()) {
		u := m.upcoming[class]
		outdated := u.seq != m.info.State.LastSeq && time.Now().After(u.validUntil)
		if u.isLate(m.info.Now) {
			n, err := m.countMatching(ctx, m.queue, u.first.Subject())
			if err != nil {
				return false, err
			}
			outdated = n == 0
		}
		if outdated {
			var err error
			if u, err = m.findEarliest(ctx, class); err != nil {
				return false, err
			}
			m.upcoming[class], searched = u, true
		}
		if u.isLate(m.info.Now) {
			return true, nil
		}
	}
	if searched { // JetStream may have brought one between the look and the search
		return false, m.poll(ctx)
	}
	return false, nil
}

// findEarliest searches the scheduled messages of a class.
func (m *mover) findEarliest(ctx context.Context, class string) (upcoming, error) {
	u, filter := upcoming{seq: m.info.State.LastSeq}, names.ScheduledToken+"."+class+".>"
	began := time.Now()
	n, err := m.countMatching(ctx, m.queue, filter)
	if err == nil && n > 0 && n <= maxSearchSize {
		err = m.forEachListed(ctx, m.queue, filter, 1, func(d names.Delayed) {
			if u.first.At.IsZero() || d.At.Before(u.first.At) {
				u.first = d
			}
		})
	}
	u.validUntil = time.Now().Add(searchCacheTTL)
	switch {
	case n > maxSearchSize:
		u.validUntil = nextSweep(began) // even counting them is expensive
	case n > cheapListSize:
		u.validUntil = nextListTime(began).Add(searchCacheTTL)
	}
	return u, err
}
