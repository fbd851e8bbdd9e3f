package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// maxHold is how long a flood of due jobs is held back while JetStream shows no progress.
	maxHold = 2 * time.Second
	// holdRecoveryFactor is how many seconds a flood must run to make up for each second that it was held back.
	holdRecoveryFactor = 8
	// maxSearchSize is the most scheduled jobs of one priority class that the mover searches for the earliest.
	maxSearchSize = 10_000
	// searchCacheTTL is the minimum time for which that search's result is cached, unless the job that it found falls
	// due.
	searchCacheTTL = 100 * time.Millisecond
)

// hold limits how long a flood of due jobs is held back for more urgent jobs that JetStream has not yet released.
// JetStream releases jobs at most four times a second, so with a steady flow of urgent jobs one is always late. Without
// a time budget, the flood would starve.
type hold struct {
	since time.Time // when the current hold began; zero if there is none
	last  time.Time // the time up to which debt is counted
	debt  time.Duration
	seq   uint64 // the stream's last sequence at the last check
}

func (h *hold) active() bool { return !h.since.IsZero() }

// update accounts for the time since its last call, and reports whether the budget allows holding back the flood now.
// Time spent holding adds to the debt, and time spent running pays it off.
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

// upcoming caches the earliest job of a priority class that JetStream has not yet released.
type upcoming struct {
	first      names.Delayed // zero if there is none, or if there are too many to search
	seq        uint64        // the stream's last sequence at the time of the search
	validUntil time.Time     // newer messages cause no new search before this time
}

func (u upcoming) isLate(now time.Time) bool { return !u.first.At.IsZero() && !u.first.At.After(now) }

// shouldHoldBack reports whether the next batch must wait, because a more urgent job is due but JetStream has not yet
// released it. It starts or ends the hold accordingly. Only a flood of more than one batch is held back.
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

// discountHold exempts the time since the last poll from the hold's budget, if JetStream is still releasing jobs that
// were due before the hold began. There is a finite number of those jobs, so the hold still ends.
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

// urgentIsLate reports whether a job that is more urgent than the current level is past its due time, but has not been
// released by JetStream.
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
	if searched { // JetStream may have released a job between the poll and the search
		return false, m.poll(ctx)
	}
	return false, nil
}

// findEarliest returns the earliest job of a priority class that is still scheduled, and how long that result may be
// cached. It finds no job if the class has more than maxSearchSize scheduled jobs.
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
