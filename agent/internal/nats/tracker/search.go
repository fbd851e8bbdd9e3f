package tracker

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/internal/nats/idkeeper"
	"github.com/fairlead/fairlead/config"
)

const (
	// maxPageJobs bounds the jobs of one result.
	maxPageJobs = 128
	// jobReadConcurrency is how many jobs a query reads together.
	jobReadConcurrency = 4
)

// search answers one query, off the loop.
type search struct {
	*Tracker
	Query
	def      config.Queue
	deadline time.Time
	watch    *watch // owned by the loop

	syncCatalog func() error // syncs the catalog, once
}

// ref is a place where a job of the answer may be. In the history, Pos is the place of its entry.
type ref struct {
	idkeeper.Place
	source source
	at     Cursor
}

// page is the next places to look at, and where the search goes on after them; nil at its end.
type page struct {
	refs []ref
	next *Cursor
}

func (s *search) run() Result {
	select {
	case s.querySlots <- struct{}{}:
		defer func() { <-s.querySlots }()
	case <-time.After(queryTimeout / 2):
		return Result{Next: &s.After}
	}
	s.Max = min(max(s.Max, 1), maxPageJobs)
	synced := once(func() (struct{}, error) { return struct{}{}, s.syncHistory(s.deadline) })
	s.syncCatalog = func() error {
		_, err := synced()
		return err
	}
	r, err := s.answer()
	switch {
	case errors.Is(err, follow.ErrAskAgain), errors.Is(err, idkeeper.ErrMoved):
		return Result{Next: &s.After, Cancelled: r.Cancelled}
	case err != nil:
		return Result{Error: err.Error(), Cancelled: r.Cancelled}
	}
	return r
}

func (s *search) answer() (Result, error) {
	if s.Delayed != nil {
		r, err := s.cancelSelected()
		r.Selected = true
		return r, err
	}
	if s.Reserve != "" {
		return s.reserve()
	}
	switch p, err := s.nextPage(); {
	case err != nil:
		return Result{}, err
	case s.Cancel:
		return s.cancel(p)
	default:
		return s.readPage(p)
	}
}

// reserve passes a publisher's query on to the keeper of ids.
func (s *search) reserve() (r Result, err error) {
	if s.Key == nil {
		return r, errors.New("the request to reserve a job's id does not name a tenant")
	}
	if s.Release {
		return r, s.ids.Release(*s.Key, s.ID, s.Reserve)
	}
	holder, err := s.ids.Reserve(*s.Key, s.ID, s.Reserve, s.deadline)
	if err != nil {
		return r, err
	}
	if holder != nil {
		r.Found = []Found{{Job: *holder, Open: true}}
	}
	r.Reserved = true
	return r, s.awaitStored()
}

func (s *search) nextPage() (page, error) {
	switch {
	case s.Seq > 0:
		return page{refs: []ref{{source: fromQueue, Place: idkeeper.Place{Seq: s.Seq}}}}, nil
	case s.ID != "":
		return s.pageOfID()
	default:
		return s.pageOfList()
	}
}

// readPage reads the jobs of a page, as far as time and the size of a message allow.
func (s *search) readPage(p page) (Result, error) {
	r, size := Result{}, 0
	for refs := range slices.Chunk(p.refs, jobReadConcurrency) {
		if r.Next != nil && time.Until(s.deadline) < queryTimeout/2 {
			return r, nil
		}
		found, err := s.readAll(refs)
		if err != nil {
			return r, err
		}
		for i, f := range found {
			if f != nil && s.matches(&f.Job) {
				size += s.finalize(f, refs[i].at)
				if len(r.Found) > 0 && size > s.maxJobBytes() {
					return r, nil
				}
				r.Found = append(r.Found, *f)
			}
			r.Next = &refs[i].at
		}
	}
	r.Next = p.next
	return r, nil
}

func (s *search) readAll(refs []ref) ([]*Found, error) {
	found := make([]*Found, len(refs))
	var reads errgroup.Group
	for i := range refs {
		reads.Go(func() (err error) {
			found[i], err = s.read(refs[i])
			if errors.Is(err, idkeeper.ErrMoved) && s.ID == "" { // a list need not chase it
				return nil
			}
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return found, s.hideErased(found)
}

// hideErased drops the ended jobs of tenants that were erased since. The history keeps them until they age out.
func (s *search) hideErased(found []*Found) error {
	ended := func(f *Found) bool { return f != nil && !f.Open }
	if !slices.ContainsFunc(found, ended) {
		return nil
	}
	return s.loop.On(func() {
		for i, f := range found {
			if ended(f) && s.q.Erased(f.Job.Key, f.Job.EndedAt) {
				found[i] = nil
			}
		}
	})
}

// matches confirms what the indexes know only by hashes, or knew a moment ago.
func (s *search) matches(job *api.Job) bool {
	return (s.ID == "" || s.ID == job.ID) && (s.Key == nil || *s.Key == job.Key) && (s.State == "" || s.State == job.State) &&
		(s.Kind == "" || s.Kind == job.Kind) && !(s.Unfinished && job.State.Ended())
}

// finalize completes a job for the result, and returns its size there.
func (s *search) finalize(f *Found, at Cursor) int {
	f.At, f.Job.Queue = at, s.name
	size := len(Encode(f))
	if size > s.maxJobBytes() {
		f.Job = history.Shortened(f.Job)
	}
	return size
}

// awaitStored waits until the journal and the history have all that was decided so far.
func (s *search) awaitStored() error {
	pending := false
	err := s.loop.Await(func(done func()) {
		mark := s.recorder.recorded
		s.term.Commit(func() {
			s.whenWritten(mark, func(written bool) {
				pending = !written && s.recorder.failure == nil
				done()
			})
		})
	})
	if err == nil && pending {
		return follow.ErrAskAgain
	}
	return err
}
