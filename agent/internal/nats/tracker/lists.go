package tracker

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/internal/nats/idkeeper"
	"github.com/fairlead/fairlead/agent/queue"
)

// maxRowsPerStep bounds the rows that one page of a list looks at on the loop.
const maxRowsPerStep = 1 << 15

// needsSource reports whether the query concerns a source, and the queue has it. A list of dead jobs is a list of dead letters, unless the
// queue keeps none.
func (s *search) needsSource(from source) bool {
	switch {
	case !from.canHold(s.State):
		return false
	case from == fromDead:
		return s.def.DeadLetters.Enabled
	case from == fromHistory:
		return s.def.History != nil && (s.State != api.JobDead || !s.def.DeadLetters.Enabled)
	}
	return true
}

// syncSource brings a source's index up to date; see [follow.Follower.Sync].
func (s *search) syncSource(from source, enough func() bool) error {
	if from != fromHistory {
		return s.index.Sync(idkeeper.Source(from), s.deadline, enough)
	}
	if err := s.awaitStored(); err != nil {
		return err
	}
	return s.syncCatalog()
}

// pageOfList returns the next places of a list, all from one source. A list need not wait until its index is complete.
func (s *search) pageOfList() (page, error) {
	at := s.After
	for ; at.Source <= fromHistory && !s.needsSource(at.Source); at.Pos = 0 {
		at.Source++
	}
	if at.Source > fromHistory {
		return page{}, nil
	}
	var p page
	fill := func() bool {
		p = s.collectPage(at)
		return p.next != nil
	}
	if s.State != api.JobRunning && s.State != api.JobRetrying { // those are in the job table
		if err := s.syncSource(at.Source, fill); err != nil {
			return page{}, err
		}
	}
	if p.next == nil {
		if err := s.loop.On(func() { fill() }); err != nil {
			return page{}, err
		}
	}
	for later := at.Source + 1; p.next == nil && later <= fromHistory; later++ {
		if s.needsSource(later) {
			p.next = &Cursor{Source: later}
		}
	}
	return p, nil
}

// collectPage runs on the loop. The page has no next if the source's index has no more rows.
func (s *search) collectPage(after Cursor) (p page) {
	examined := 0
	for place, wanted := range s.rows(after) {
		r := ref{Place: place, source: after.Source, at: Cursor{Source: after.Source, Pos: cmp.Or(place.Pos, place.Seq)}}
		if wanted {
			p.refs = append(p.refs, r)
		}
		if examined++; len(p.refs) == s.Max || examined == maxRowsPerStep {
			p.next = new(r.at)
			break
		}
	}
	return p
}

// rows yields the places behind a cursor, and whether the query may want each.
func (s *search) rows(after Cursor) iter.Seq2[idkeeper.Place, bool] {
	switch {
	case after.Source == fromDelayed, after.Source == fromDead:
		return s.index.Places(idkeeper.Source(after.Source), after.Pos, s.Key, s.Kind)
	case after.Source == fromHistory:
		return s.endedRows(cmp.Or(after.Pos, math.MaxUint64))
	case s.State == api.JobRunning:
		return s.tableRows(s.q.Jobs().Occupying(after.Pos)) // a job runs on after its time limit until its handler stops
	case s.State == api.JobRetrying:
		return s.tableRows(s.q.Jobs().Ascend(jobs.BackingOff, after.Pos))
	default:
		return s.unfinishedRows(after.Pos)
	}
}

// unfinishedRows yields the jobs in the queue, and whether each can be in the query's state, which is waiting, delayed or any.
func (s *search) unfinishedRows(after uint64) iter.Seq2[idkeeper.Place, bool] {
	now := time.Now()
	return func(yield func(idkeeper.Place, bool) bool) {
		for p, wanted := range s.index.Places(idkeeper.Queued, after, s.Key, s.Kind) {
			switch {
			case !wanted:
			case s.State == api.JobDelayed:
				wanted = p.MayBeDelayed
			case s.State == api.JobWaiting:
				back := s.q.State().Back[p.Seq]
				wanted = s.q.Ready(now, p.Seq) || isPostponed(&back) && !p.MayBeDelayed
			}
			if !yield(p, wanted) {
				return
			}
		}
	}
}

func (s *search) tableRows(table iter.Seq[*jobs.Job]) iter.Seq2[idkeeper.Place, bool] {
	state := s.q.State()
	return func(yield func(idkeeper.Place, bool) bool) {
		for job := range table {
			back := state.Back[job.Seq]
			line := cmp.Or(state.Out[job.Seq].Line, back.Line)
			if !yield(idkeeper.Place{Seq: job.Seq}, !isPostponed(&back) && (s.Key == nil || *s.Key == queue.AddressOf(&s.def, line).Key)) {
				return
			}
		}
	}
}

func (s *search) endedRows(below uint64) iter.Seq2[idkeeper.Place, bool] {
	ofTenant, states := jobindex.OfTenant(s.Key), []api.JobState{s.State}
	if s.State == "" { // the dead letters were listed before
		states = slices.DeleteFunc(api.JobStates(), func(state api.JobState) bool { return state == api.JobDead && s.def.DeadLetters.Enabled })
	}
	return func(yield func(idkeeper.Place, bool) bool) {
		for e := range s.catalog.Below(below) {
			wanted := ofTenant(e.Tenant) && slices.Contains(states, e.State) && s.catalog.Lists(e)
			if !yield(idkeeper.Place{Seq: seqOf(e), Pos: e.Pos}, wanted && (e.Delayed || s.q.State().Finished.Has(e.Seq))) {
				return
			}
		}
	}
}

// seqOf returns the sequence of an ended job; 0 if it never had one.
func seqOf(e history.End) uint64 {
	if e.Delayed {
		return 0
	}
	return e.Seq
}
