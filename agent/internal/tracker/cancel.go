package tracker

import (
	"cmp"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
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
	if r.Cancelled.Waiting+r.Cancelled.Running == 0 && err == nil { // a replaced leader must not answer before its successor
		err = s.on(s.term.Prove)
	}
	return r, errors.Join(err, s.settled())
}

func (s *search) cancelDelayed(pos uint64, count *api.Cancelled) error {
	began := time.Now()
	job, err := s.delayedAt(pos)
	if err != nil {
		return err
	}
	if shown := delays.Show(&s.def, &job.Job); !s.matches(&shown) {
		return nil
	}
	entered, err := s.endDelayed([]queue.DelayedJob{job}, began, count)
	if len(entered) == 0 {
		return err
	}
	return s.cancelQueued(ref{seq: entered[0]}, count)
}

// endDelayed has the leader cancel delayed jobs whose reading began at a time. It returns the sequences of those that have entered the
// queue meanwhile.
func (s *search) endDelayed(jobs []queue.DelayedJob, began time.Time, count *api.Cancelled) (entered []uint64, err error) {
	var ended int
	var outdated bool
	err = s.await(func(done func()) {
		now := time.Now()
		outdated = now.Sub(began) >= delayed.Memory
		for i := 0; i < len(jobs) && !outdated; i++ {
			job := &jobs[i]
			s.q.JudgeDelayed(now, job)
			if s.q.IDs(now).EndDelayed(&job.Job, journal.Cancelled) {
				ended++
			} else if seq := s.q.Delayed(now).Get(job.Handle).Seq; seq > 0 {
				entered = append(entered, seq)
			}
		}
		s.term.Commit(done)
	})
	switch {
	case err != nil:
		return nil, err
	case outdated:
		return nil, errAskAgain
	}
	count.Waiting += ended
	return entered, nil
}

// cancelSelected cancels the next delayed jobs of a selection. It reads their stream, and needs no index. A job that falls due meanwhile
// moves to the end of that stream, and is met there.
func (s *search) cancelSelected() (r Result, err error) {
	began, want, token := time.Now(), s.Delayed, "*"
	if want.Key != nil {
		if token, err = names.EncodeKey(*want.Key); err != nil {
			return r, err
		}
	}
	var jobs []queue.DelayedJob
	r.Next = &Cursor{Source: fromDelayed, Pos: s.After.Pos}
	for len(jobs) < min(cmp.Or(want.Most, pageJobs), pageJobs) && (r.Next.Pos == s.After.Pos || time.Until(s.deadline) > answerWithin/2) {
		stored, err := s.Delays.Next(s.ctx, s.name, token, cmp.Or(want.Handle, "*"), r.Next.Pos+1)
		if err != nil && !errors.Is(err, wire.ErrStreamMissing) {
			return Result{}, err
		}
		if stored == nil {
			r.Next = nil
			break
		}
		r.Next.Pos = stored.Seq
		if job, ok := s.Delays.Job(s.name, stored); ok && (want.ID == "" || want.ID == job.ID) {
			job.Overwrite = want.Overwrite
			jobs = append(jobs, job)
		}
	}
	_, err = s.endDelayed(jobs, began, &r.Cancelled)
	return r, err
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
		s.q.Admit(time.Now(), m)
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
