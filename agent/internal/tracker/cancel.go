package tracker

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// cancel cancels the jobs of a page, as far as time allows. The counts hold also with an error.
func (s *search) cancel(p page) (r Result, err error) {
	r.Next = p.next
	for i, at := range p.refs {
		if i > 0 && time.Until(s.deadline) < answerWithin/2 {
			r.Next = &p.refs[i-1].at
			break
		}
		if at.source == fromDelayed {
			err = s.cancelDelayed(at.pos, &r.Cancelled)
		} else {
			err = s.cancelQueued(at, &r.Cancelled)
		}
		if err != nil {
			break
		}
	}
	return r, errors.Join(err, s.settled())
}

func (s *search) cancelDelayed(pos uint64, count *api.Cancelled) error {
	stored, err := s.readSide(s.delayed.stream, &s.delayedRows, pos)
	if err != nil {
		return err
	}
	if job := s.Delays.Job(s.def, stored); !s.matches(&job) {
		return nil
	}
	removed, err := s.Delays.Remove(s.ctx, s.def, stored)
	if err != nil {
		return err
	}
	s.post(func() { s.delayedRows.Delete(pos) })
	if !removed {
		return errMoved
	}
	count.Waiting++
	return nil
}

func (s *search) cancelQueued(at ref, count *api.Cancelled) error {
	m, err := s.messageAt(at)
	if m == nil {
		return err
	}
	var job api.Job
	if describe(&s.def, &job, m); !s.matches(&job) {
		return nil
	}
	var running, ok bool
	err = s.on(func() {
		s.term.Saw(m)
		running, ok = s.q.Cancel(m)
		s.term.Commit(nil)
	})
	if err != nil || !ok {
		return err
	}
	if running {
		count.Running++
	} else {
		count.Waiting++
	}
	return nil
}
