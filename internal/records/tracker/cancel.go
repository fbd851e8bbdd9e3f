package tracker

import (
	"cmp"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// cancel cancels the jobs of page p, and waits until the cancellations are stored. It stops early if the query's
// deadline is near, and r.Next then says where to continue. The counts in r are valid even if there is an error.
func (s *search) cancel(p page) (r Result, err error) {
	r.Next = p.next
	for i, at := range p.refs {
		if i > 0 && time.Until(s.deadline) < queryTimeout/2 {
			r.Next = &p.refs[i-1].at
			break
		}
		if at.source == fromDelayed {
			err = s.cancelDelayed(at.Pos, &r.Cancelled)
		} else {
			err = s.cancelQueued(at.Place, &r.Cancelled)
		}
		if err != nil {
			break
		}
	}
	// Force a journal write. It fails if this leader was deposed, and so stops it from answering in place of its
	// successor.
	if r.Cancelled.Waiting+r.Cancelled.Running == 0 && err == nil {
		err = s.loop.Call(s.term.Prove)
	}
	return r, errors.Join(err, s.awaitStored())
}

// cancelDelayed cancels the job at the given sequence in the stream of delayed jobs, if the job matches the query. It
// adds the cancellation to the given counts. If the job has entered the queue meanwhile, it is cancelled there.
func (s *search) cancelDelayed(pos uint64, count *api.Cancelled) error {
	began := time.Now()
	job, err := s.index.DelayedAt(pos)
	if err != nil {
		return err
	}
	if shown := delays.Show(&s.def, &job.Job); !s.matches(&shown) {
		return nil
	}
	entered, err := s.cancelDelayedJobs([]queue.DelayedJob{job}, began, count)
	if len(entered) == 0 {
		return err
	}
	return s.cancelQueued(idkeeper.Place{Seq: entered[0]}, count)
}

// cancelDelayedJobs cancels delayed jobs, and adds their number to count.Waiting. It returns the sequences of the jobs
// that it could not cancel because they had already entered the queue. See [idkeeper.Keeper.CancelDelayed].
func (s *search) cancelDelayedJobs(jobs []queue.DelayedJob, began time.Time, count *api.Cancelled) (entered []uint64, err error) {
	cancelled, entered, err := s.ids.CancelDelayed(jobs, began)
	count.Waiting += cancelled
	return entered, err
}

// cancelSelected cancels the next page of delayed jobs that match the query's [Selection]. It scans the delay stream,
// and so needs no index. The scan cannot miss a job that becomes due meanwhile, because that job moves to the end of
// the same stream.
func (s *search) cancelSelected() (r Result, err error) {
	began, want, token := time.Now(), s.Delayed, "*"
	if want.Key != nil {
		if token, err = names.EncodeKey(*want.Key); err != nil {
			return r, err
		}
	}
	handle := cmp.Or(want.Handle, "*")
	var jobs []queue.DelayedJob
	r.Next = &Cursor{Source: fromDelayed, Pos: s.After.Pos}
	for len(jobs) < min(cmp.Or(want.Most, maxPageJobs), maxPageJobs) && (r.Next.Pos == s.After.Pos || time.Until(s.deadline) > queryTimeout/2) {
		stored, err := s.Delays.Next(s.loop.Ctx, s.name, token, handle, r.Next.Pos+1)
		if err != nil && !errors.Is(err, wire.ErrStreamMissing) {
			return Result{}, err
		}
		if stored == nil {
			r.Next = nil
			break
		}
		r.Next.Pos = stored.Seq
		if job, ok := s.Delays.Job(s.name, stored); ok && (want.ID == "" || want.ID == job.ID) && (want.Kind == "" || want.Kind == job.Kind) {
			job.Overwrite = want.Overwrite
			jobs = append(jobs, job)
		}
	}
	_, err = s.cancelDelayedJobs(jobs, began, &r.Cancelled)
	return r, err
}

// cancelQueued cancels the waiting or running job at the given position in the queue, if the job matches the query. It
// adds the cancellation to the given counts.
func (s *search) cancelQueued(at idkeeper.Place, count *api.Cancelled) error {
	m, err := s.index.MessageAt(at)
	if m == nil {
		return err
	}
	var job api.Job
	if fillFromMessage(&s.def, &job, m); !s.matches(&job) {
		return nil
	}
	var running, ok bool
	err = s.loop.Call(func() {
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
