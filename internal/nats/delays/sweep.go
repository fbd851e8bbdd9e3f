package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
)

const (
	// overdueAfter is how long after its due time an unreleased job counts as overdue. JetStream releases a job within
	// a second, unless very many are due at once.
	overdueAfter = 10 * time.Second
	// The time between two sweeps is at least minSweepInterval, and at least sweepBackoffFactor times the duration of
	// the last sweep.
	minSweepInterval   = 10 * time.Second
	sweepBackoffFactor = 100
)

// nextSweep returns the earliest time for the next search for overdue jobs. Call it when a search ends, with the time
// at which that search started.
func nextSweep(began time.Time) time.Time {
	return time.Now().Add(max(minSweepInterval, sweepBackoffFactor*time.Since(began)))
}

// sweep is one background search for overdue jobs, which JetStream has failed to mark as due. JetStream tries only once
// to mark a job. If the store is full or the stream has no leader at that moment, the job stays scheduled until the
// server restarts or the stream's leader changes.
//
// The only way to find such jobs is to list all scheduled jobs. That can be slow, so the sweep runs concurrently with
// the mover.
type sweep struct {
	cancel context.CancelFunc
	done   chan struct{} // closed by the sweep; the mover reads the fields below only after that

	first map[address]names.Delayed // the earliest overdue job of each lane
	found int
	floor *floorSearch // nil if the leader has no use for it
	next  time.Time
	err   error
}

// startSweep starts a background search for the queue's overdue jobs. now is the current time by the server's clock.
// floor may be nil.
func (d *Delays) startSweep(ctx context.Context, queue string, now time.Time, floor *floorSearch) *sweep {
	ctx, cancel := context.WithCancel(ctx)
	s := &sweep{cancel: cancel, done: make(chan struct{}), first: map[address]names.Delayed{}, floor: floor}
	go func() {
		defer close(s.done)
		defer cancel()
		began := time.Now()
		s.err = d.forEachListed(ctx, queue, names.ScheduledToken+".>", allPages, func(subj names.Delayed) {
			if floor.note(subj); now.Sub(subj.At) < overdueAfter {
				return
			}
			s.found++
			if first, ok := s.first[addressOf(subj)]; !ok || subj.Handle < first.Handle {
				s.first[addressOf(subj)] = subj
			}
		})
		if floor != nil && s.err == nil { // a job is stored as due before it stops being scheduled, so this order misses none
			s.err = d.forEachListed(ctx, queue, names.DueToken+".>", allPages, floor.note)
		}
		s.next = nextSweep(began)
	}()
	return s
}

// stop cancels the sweep and waits for it to end. It does nothing if s is nil.
func (s *sweep) stop() {
	if s != nil {
		s.cancel()
		<-s.done
	}
}

// updateSweep starts a search for overdue jobs when one is due. When a search has finished, it adds the jobs found to
// the backlog.
func (m *mover) updateSweep(ctx context.Context) error {
	if m.sweep == nil {
		if time.Now().Before(m.sweepAt) || m.hold.active() { // during a hold, JetStream is still releasing jobs that look overdue
			return nil
		}
		m.sweep = m.startSweep(ctx, m.queue, m.info.Now, m.newFloorSearch(ctx))
		m.stale = !m.sweepAt.IsZero() // relist jobs that were too large, or missed between two pages
		clear(m.oversized)
		clear(m.unreadable)
		if m.info.State.Messages <= cheapListSize { // a short wait keeps overdue jobs ahead of later ones
			<-m.sweep.done
		}
	}
	s := m.sweep
	select {
	case <-s.done:
	default:
		return nil
	}
	m.sweep, m.sweepAt = nil, s.next
	if s.err == nil && s.floor != nil {
		m.reportFloor(ctx, s.floor)
	}
	if s.err != nil || s.found == 0 {
		return s.err
	}
	for _, first := range s.first {
		m.backlog.markForListing(first)
	}
	m.Warn("JetStream did not release some delayed jobs when they were due, so the agent has released them", "queue", m.queue, "messages", s.found)
	return nil
}
