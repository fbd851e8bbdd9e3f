package queue

import (
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/priority"
)

// resumeLanes finds the jobs that may go on while the whole queue's rate, budget or journal holds all other jobs back.
// The scheduler cannot find them, because the tenant whose turn it is may have none. There is a lane for each exemption
// that the queue can require and for each degree of crash isolation. Tenants take turns in each lane.
type resumeLanes [holds.FromRates][journal.Alone + 1]*priority.Queue

func (l *resumeLanes) reset(levels int) {
	for i := range l {
		for degree := range l[i] {
			l[i][degree] = priority.New(levels, 0)
		}
	}
}

func (l *resumeLanes) lane(required holds.Exemption, degree journal.Isolation) *priority.Queue {
	return l[required-1][degree]
}

// refresh puts the share into each lane for which it has a job, and takes it out of the others. The scheduler and the
// lanes for isolated jobs must be up to date.
func (l *resumeLanes) refresh(s *share) {
	if !s.resumes && s.jobs.CountExempt(holds.FromStorage) == 0 {
		return
	}
	s.resumes = false
	for required := holds.FromStorage; required < holds.FromAll; required++ {
		for degree := range journal.Alone + 1 {
			seq := s.jobs.FirstReady(degree, max(required, s.required))
			if seq != 0 && (s.awake || degree != journal.Shared) {
				s.resumes = true
				l.lane(required, degree).Wake(s.level, s.key, seq)
			} else {
				l.lane(required, degree).Sleep(s.level, s.key)
			}
		}
	}
}

// chooseResumed is like Queue.choose, but finds only jobs that have at least the required exemption.
func (q *Queue) chooseResumed(required holds.Exemption, accepts Accepts) (*share, *Message, journal.Isolation) {
	for steps := 0; ; steps++ {
		s, degree := q.resumeTurn(required, accepts)
		if s == nil {
			return nil, nil, journal.Shared
		}
		if p := q.promisedShare(s.level); p != nil && p.jobs.FirstReady(degree, max(required, p.required)) != 0 {
			s = p
		}
		seq := s.jobs.FirstReady(degree, max(required, s.required))
		if steps == maxPerStep {
			q.effects.Resume = true
			return s, nil, degree
		}
		m := q.rereads.get(seq)
		if m == nil {
			q.rereads.needed[degree] = seq
		} else if !q.admit(m) {
			continue
		}
		if q.screen(s, m, degree) == passed {
			return s, m, degree
		}
	}
}

// resumeTurn returns the share that is next in one of the lanes that the worker accepts, or nil. The highest level wins,
// and then the strictest isolation.
func (q *Queue) resumeTurn(required holds.Exemption, accepts Accepts) (best *share, bestDegree journal.Isolation) {
	for degree := range journal.Alone + 1 {
		level, key, ok := q.resumes.lane(required, degree).Next()
		mayStart := ok && accepts.Allows(degree) && !q.onlyHeadroomLeft(level) && !q.hasOverdueTimersAt(level)
		if mayStart && (best == nil || level <= best.level) {
			best, bestDegree = q.shares[shareKey{level, key}], degree
		}
	}
	return best, bestDegree
}
