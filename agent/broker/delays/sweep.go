package delays

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
)

const (
	// overdueAfter is how long after its time a message is overdue. JetStream takes less than a second, unless it has very many at once.
	overdueAfter = 10 * time.Second
	// minSweepInterval is the least time between two sweeps, and sweepBackoffFactor how many times as long as the last one took.
	minSweepInterval   = 10 * time.Second
	sweepBackoffFactor = 100
)

func nextSweep(began time.Time) time.Time {
	return time.Now().Add(max(minSweepInterval, sweepBackoffFactor*time.Since(began)))
}

// sweep is one search for overdue messages. JetStream tries once to bring a message. If it is refused at that moment, because the
// store is full or the stream has no leader, the message stays where it is until the server restarts or another one leads the stream.
//
// Only a list of all scheduled messages shows them, so the sweep runs beside the mover.
type sweep struct {
	cancel context.CancelFunc
	done   chan struct{} // closed by the sweep; the mover reads the fields below only after that

	first map[address]names.Delayed // the earliest overdue message of each line
	found int
	next  time.Time
	err   error
}

// startSweep searches for the messages that are overdue at a time by the server's clock.
func (d *Delays) startSweep(ctx context.Context, queue string, now time.Time) *sweep {
	ctx, cancel := context.WithCancel(ctx)
	s := &sweep{cancel: cancel, done: make(chan struct{}), first: map[address]names.Delayed{}}
	go func() {
		defer close(s.done)
		defer cancel()
		began := time.Now()
		s.err = d.forEachListed(ctx, queue, names.ScheduledToken+".>", allPages, func(subj names.Delayed) {
			if now.Sub(subj.At) < overdueAfter {
				return
			}
			s.found++
			if first, ok := s.first[addressOf(subj)]; !ok || subj.Handle < first.Handle {
				s.first[addressOf(subj)] = subj
			}
		})
		s.next = nextSweep(began)
	}()
	return s
}

// stop ends a sweep, which may be nil, and waits for it.
func (s *sweep) stop() {
	if s != nil {
		s.cancel()
		<-s.done
	}
}

// updateSweep starts a sweep when it is time, and adds the result of a finished one to the backlog.
func (m *mover) updateSweep(ctx context.Context) error {
	if m.sweep == nil {
		if time.Now().Before(m.sweepAt) || m.hold.active() { // during a hold, JetStream is busy with what looks overdue
			return nil
		}
		m.sweep = m.startSweep(ctx, m.queue, m.info.Now)
		m.stale = !m.sweepAt.IsZero() // list again what was too large, or missed between two pages
		clear(m.oversized)
		clear(m.unreadable)
		if m.info.State.Messages <= cheapListSize { // soon done, and overdue messages keep their place before later ones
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
	if s.err != nil || s.found == 0 {
		return s.err
	}
	for _, first := range s.first {
		m.backlog.markForListing(first)
	}
	m.Warn("JetStream did not release some delayed jobs when they were due, so the agent has released them", "queue", m.queue, "messages", s.found)
	return nil
}
