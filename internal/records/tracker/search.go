package tracker

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/records/follow"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

const (
	// maxPageJobs is the maximum number of jobs in one result.
	maxPageJobs = 128
	// jobReadConcurrency is how many jobs one query reads in parallel.
	jobReadConcurrency = 4
)

// search holds the state of one query while it is being answered. Its methods run on the query's own goroutine, unless
// they say otherwise.
type search struct {
	*Tracker
	Query
	def      config.Queue
	deadline time.Time
	watch    *watch // owned by the leader's loop; nil without a watch

	syncCatalog func() error // calls syncHistory once for this query
}

// ref is the location of a job that may match a query, together with the job's cursor in the list. For a job in the
// history, Pos is the position of its entry.
type ref struct {
	idkeeper.Place
	source source
	at     Cursor
	// unwritten is the job itself, if its entry waits for a failing history.
	unwritten *api.Job
}

// page holds the job locations to read for one result. next is the cursor at which the search continues, or nil if this
// is the last page.
type page struct {
	refs []ref
	next *Cursor
}

// run waits until the limit on concurrent queries allows this one to start, and then answers it. The result tells the
// agent to repeat the query if that wait times out, if an index is not ready, or if a job has just moved to another
// position.
func (s *search) run() Result {
	slots := s.querySlots
	if s.Scan != nil {
		slots = s.scanSlots
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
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
		return s.cancelSelected()
	}
	if s.Reserve != "" {
		return s.reserve()
	}
	if s.Input {
		return s.readInput()
	}
	if s.Scan != nil {
		return s.scanPage()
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

// reserve reserves or releases a job id for a publisher, through the id keeper. If an unfinished job already has the
// id, the result contains that job.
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
	return r, s.awaitStored()
}

// nextPage returns the locations of the jobs to read for the query's result. It handles all three kinds of query: by
// sequence, by id, and for a list.
func (s *search) nextPage() (page, error) {
	switch {
	case s.Seq > 0:
		return page{refs: []ref{{source: fromQueue, Seq: s.Seq}}}, nil
	case s.ID != "":
		return s.pageOfID()
	default:
		return s.pageOfList()
	}
}

// readPage reads the jobs of page p, and returns those that match the query. It stops early if the deadline is near or
// the result would become too large. The result's Next says where to continue.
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

// readAll reads the jobs at the given locations in parallel. The result has one element for each location. An element
// is nil if the job is gone, or if its tenant was erased.
func (s *search) readAll(refs []ref) ([]*Found, error) {
	found := make([]*Found, len(refs))
	var reads errgroup.Group
	for i := range refs {
		reads.Go(func() (err error) {
			found[i], err = s.read(refs[i])
			if errors.Is(err, idkeeper.ErrMoved) && s.ID == "" { // a list may omit a job that has just moved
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

// hideErased hides the jobs that ended before their tenant was erased, by setting their elements in the slice to nil.
// This is needed because the history still stores such jobs until they age out.
func (s *search) hideErased(found []*Found) error {
	ended := func(f *Found) bool { return f != nil && !f.Open }
	if !slices.ContainsFunc(found, ended) {
		return nil
	}
	return s.loop.Call(func() {
		for i, f := range found {
			if ended(f) && s.q.Erased(f.Job.Key, f.Job.EndedAt) {
				found[i] = nil
			}
		}
	})
}

// finalize prepares a job for the query's result by setting its cursor and its queue name, and returns the job's
// encoded size. If the job alone exceeds the size limit of a result, finalize truncates the job's id and error texts.
// It still returns the size from before the truncation.
func (s *search) finalize(f *Found, at Cursor) int {
	f.At, f.Job.Queue = at, s.name
	size := len(Encode(f))
	if size > s.maxJobBytes() {
		f.Job = history.Shortened(f.Job)
	}
	return size
}

// awaitStored blocks until the journal and the history have stored all decisions made so far. It returns
// [follow.ErrAskAgain] if the history is too slow. It does not wait for a history that is failing.
func (s *search) awaitStored() error { return s.awaitStoredOr(func() {}) }

// awaitStoredOr is like awaitStored. If the history is failing, it calls ifFailing on the leader's event loop.
func (s *search) awaitStoredOr(ifFailing func()) error {
	pending := false
	err := s.loop.Await(func(done func()) {
		mark := s.recorder.recorded
		s.term.Commit(func() {
			s.whenWritten(mark, func(written bool) {
				if pending = !written && s.recorder.failure == nil; !written && !pending {
					ifFailing()
				}
				done()
			})
		})
	})
	if err == nil && pending {
		return follow.ErrAskAgain
	}
	return err
}
