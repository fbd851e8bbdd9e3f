package tracker

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// maxRowsPerStep limits the index rows that are examined for one page of a list, so that the leader's loop is not
// blocked for long.
const maxRowsPerStep = 1 << 15

// needsSource reports whether the query must search the given stream. That is so if the queue has this stream, and the
// stream can hold jobs in the state that the query asks for. Dead jobs are listed from the dead letters. They are
// listed from the history only if dead letters are disabled.
func (s *search) needsSource(from source) bool {
	switch {
	case !from.canHold(s.State), from <= fromQueue && (!s.Since.IsZero() || !s.Until.IsZero() || s.Scan != nil && s.Scan.MinRunTime != nil):
		return false
	case from == fromDead:
		return s.def.DeadLetters.Enabled
	case from == fromHistory:
		return s.def.History != nil && (s.State != api.JobDead || !s.def.DeadLetters.Enabled)
	}
	return true
}

// syncSource brings the index of the given stream up to date. The optional callback can stop the wait early, as in
// [follow.Follower.Sync]. It is ignored for the history stream.
func (s *search) syncSource(from source, enough func() bool) error {
	if from != fromHistory {
		return s.index.Sync(idkeeper.Source(from), s.deadline, enough)
	}
	if err := s.awaitStored(); err != nil {
		return err
	}
	return s.syncCatalog()
}

// pageOfList returns the locations of the jobs for the next page of a list. All jobs of a page come from the same
// stream. It returns as soon as the page is full, even if that stream's index is still being built.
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
	if s.State != api.JobRunning && s.State != api.JobRetrying { // the job table has these, so no index is needed
		if err := s.syncSource(at.Source, fill); err != nil {
			return page{}, err
		}
	}
	if p.next == nil {
		if err := s.loop.Call(func() { fill() }); err != nil {
			return page{}, err
		}
	}
	for later := at.Source + 1; p.next == nil && later <= fromHistory; later++ {
		if s.needsSource(later) {
			p.next = &Cursor{Source: later}
		}
	}
	return s.stopBeforeSince(p)
}

// stopBeforeSince makes p the last page if it reaches history that was stored before the query's period. An entry is stored after
// its job's end, so no earlier entry can match. The ends themselves are not in order, because a trim stores old entries again.
func (s *search) stopBeforeSince(p page) (page, error) {
	const maxClockSkew = time.Minute // between the leader that ended a job and the server
	if s.Since.IsZero() || len(p.refs) == 0 || p.refs[0].source != fromHistory {
		return p, nil
	}
	oldest, err := s.readBatch(p.refs[len(p.refs)-1].Pos)
	if oldest != nil && oldest.Time.Add(maxClockSkew).Before(s.Since) {
		p.next = nil
	}
	return p, err
}

// collectPage gathers one page of job locations from the stream that the given cursor points into, starting after the
// cursor. The page's next cursor is nil if that stream's index has no more rows. collectPage must run on the leader's
// event loop.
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

// rows yields the job locations in the stream that the given cursor points into, starting after the cursor. The second
// value is false if the job cannot match the query.
func (s *search) rows(after Cursor) iter.Seq2[idkeeper.Place, bool] {
	switch {
	case after.Source == fromDelayed, after.Source == fromDead:
		return s.index.Places(idkeeper.Source(after.Source), after.Pos, s.Key, s.Kind)
	case after.Source == fromHistory:
		return s.endedRows(cmp.Or(after.Pos, math.MaxUint64))
	case s.State == api.JobRunning:
		// A job that has exceeded its time limit still counts as running until its handler stops.
		return s.tableRows(s.q.Jobs().Occupying(after.Pos))
	case s.State == api.JobRetrying:
		return s.tableRows(s.q.Jobs().Ascend(jobs.BackingOff, after.Pos))
	default:
		return s.unfinishedRows(after.Pos)
	}
}

// unfinishedRows yields the locations of the jobs in the queue's own stream, starting above the given sequence. The
// second value is false if the job cannot match the query. Use it only for a query that asks for waiting jobs, delayed
// jobs, or jobs in any state.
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

// tableRows yields the location of each of the given jobs. The second value is false if the job cannot match the query,
// because of its tenant or its pause, or because it was postponed before its first attempt.
func (s *search) tableRows(table iter.Seq[*jobs.Job]) iter.Seq2[idkeeper.Place, bool] {
	state := s.q.State()
	return func(yield func(idkeeper.Place, bool) bool) {
		for job := range table {
			back := state.Back[job.Seq]
			line := cmp.Or(state.Out[job.Seq].Line, back.Line)
			wanted := !isPostponed(&back) && (s.Key == nil || *s.Key == queue.AddressOf(&s.def, line).Key) &&
				(s.Paused == nil || *s.Paused == (back.Past.Pause != 0))
			if !yield(idkeeper.Place{Seq: job.Seq}, wanted) {
				return
			}
		}
	}
}

// endedRows yields the locations of the ended jobs in the history, newest first, starting below the given position. The
// second value is false if the job cannot match the query, or if the journal has not confirmed the job's end.
func (s *search) endedRows(below uint64) iter.Seq2[idkeeper.Place, bool] {
	ofTenant, states := jobindex.OfTenant(s.Key), []api.JobState{s.State}
	if s.State == "" { // the list has already covered the dead letters
		// A dead job is listed as its dead letter. A search for copies must also find those whose letters are gone.
		hasLetters := s.def.DeadLetters.Enabled && (s.Scan == nil || s.Scan.RerunToken == "")
		states = slices.DeleteFunc(api.JobStates(), func(state api.JobState) bool { return state == api.JobDead && hasLetters })
	}
	return func(yield func(idkeeper.Place, bool) bool) {
		for e := range s.catalog.Below(below) {
			wanted := ofTenant(e.Tenant) && slices.Contains(states, e.State) && s.catalog.IsListed(e)
			if !yield(idkeeper.Place{Seq: seqOf(e), Pos: e.Pos}, wanted && (e.Delayed || s.q.State().Finished.Has(e.Seq))) {
				return
			}
		}
	}
}

// seqOf returns the sequence of an ended job, or 0 if the job ended while it was delayed.
func seqOf(e history.End) uint64 {
	if e.Delayed {
		return 0
	}
	return e.Seq
}
