package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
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

// hold is a time budget for keeping a flood of due jobs out of the queue. The mover holds a flood back when a more
// urgent job is past its due time, but JetStream has not yet marked that job as due.
//
// JetStream marks jobs as due at most four times a second. With a steady flow of urgent jobs, one of them is therefore
// always late, and without a budget the flood would starve.
type hold struct {
	since time.Time // when the current hold began; zero if there is none
	last  time.Time // the time up to which debt is counted
	debt  time.Duration
	seq   uint64 // the stream's last sequence at the last check
}

func (h *hold) active() bool { return !h.since.IsZero() }

// update reports whether the time budget still allows holding back a flood of due jobs. It first accounts for the time
// since its last call. Time spent holding the flood back uses up the budget, and all other time restores it.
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

// upcoming caches the earliest delayed job of one priority that JetStream has not yet marked as due.
type upcoming struct {
	first      names.Delayed // zero if there is none, or if there are too many to search
	seq        uint64        // the stream's last sequence at the time of the search
	validUntil time.Time     // newer messages cause no new search before this time
}

func (u upcoming) isLate(now time.Time) bool { return !u.first.At.IsZero() && !u.first.At.After(now) }

// shouldHoldBack reports whether the next batch of due jobs must wait for a more urgent job. That is the case if the
// urgent job is past its due time, but JetStream has not yet marked it as due. Jobs are held back only if more than one
// batch of them is due. shouldHoldBack also records when the waiting starts and ends.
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

// discountHold extends the time for which due jobs can be held back for a more urgent one, while JetStream is still
// catching up. If JetStream has just marked a job as due whose due time lies before the start of the hold, the time
// since the last poll is not charged to the hold's budget. The number of such jobs is finite, so the hold still ends.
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

// urgentIsLate reports whether the mover is about to overtake a more urgent job. Such a job has a higher priority than
// the next job to move and is past its due time, but JetStream has not yet marked it as due.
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

// findEarliest finds the earliest job that JetStream has not yet marked as due, among the jobs with the given priority
// token. The result also says how long it can be cached. If there are more than maxSearchSize such jobs, findEarliest
// does not search them, and the result has no job.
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
