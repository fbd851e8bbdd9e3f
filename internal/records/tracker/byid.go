package tracker

import (
	"cmp"
	"math"
	"slices"

	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/records/follow"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// pageOfID finds where the jobs with the query's id are stored, and returns the next page of those locations, newest
// first.
//
// It searches the streams in the order in which a job moves through them. A job is stored in the next stream before it
// is deleted from the previous one, so the search cannot miss a job that moves meanwhile.
func (s *search) pageOfID() (page, error) {
	var refs []ref
	for from := fromDelayed; from <= fromHistory; from++ {
		if !s.needsSource(from) || (s.Cancel || s.Unfinished) && from > fromQueue {
			continue
		}
		var err error
		if from == fromHistory {
			err = s.searchHistoryByID(func(found []ref) { refs = s.trimToPage(append(refs, found...)) })
		} else if err = s.syncSource(from, nil); err == nil {
			err = s.index.PlacesOfID(idkeeper.Source(from), s.Key, s.ID, func(found []idkeeper.Place) { refs = s.trimToPage(appendRefsOfID(refs, from, found)) })
		}
		if err != nil {
			return page{}, err
		}
	}
	if len(refs) <= s.Max {
		return page{refs: refs}, nil
	}
	return page{refs: refs[:s.Max], next: &refs[s.Max-1].at}, nil
}

// trimToPage reduces a list of job locations to those of the next page. It sorts them with the newest job first, and
// removes duplicates and the locations that earlier pages have covered. It keeps at most s.Max+1 locations, where the
// extra one shows that another page follows.
func (s *search) trimToPage(refs []ref) []ref {
	if s.After.Source == fromID {
		refs = slices.DeleteFunc(refs, func(r ref) bool { return newestFirst(r.at, s.After) <= 0 })
	}
	slices.SortStableFunc(refs, func(a, b ref) int { return newestFirst(a.at, b.at) })
	refs = slices.CompactFunc(refs, func(a, b ref) bool { return a.at == b.at })
	return refs[:min(len(refs), s.Max+1)]
}

func newestFirst(a, b Cursor) int {
	return cmp.Or(cmp.Compare(b.Rank, a.Rank), cmp.Compare(b.Pos, a.Pos))
}

// appendRefsOfID converts the positions at which an index has found a job id into job locations with paging cursors,
// and appends them to the list. The cursors sort delayed jobs as the newest. A job that has a sequence gets the same
// cursor in every stream, so that a job that was found twice can be recognized.
func appendRefsOfID(refs []ref, from source, places []idkeeper.Place) []ref {
	for _, p := range places {
		rank := p.Seq
		if from == fromDelayed {
			rank = math.MaxUint64
		}
		refs = append(refs, refOfID(from, p, rank))
	}
	return refs
}

func refOfID(from source, p idkeeper.Place, rank uint64) ref {
	at := Cursor{Source: fromID, Rank: rank}
	if p.Seq == 0 {
		at.Pos = p.Pos
	}
	return ref{Place: p, source: from, at: at}
}

// searchHistoryByID passes the locations of the ended jobs that might have the query's id to add. It includes the jobs that
// a failing history has not stored yet, because their messages may have left the queue.
func (s *search) searchHistoryByID(add func([]ref)) error {
	var unwritten []ref
	if err := s.awaitStoredOr(func() { unwritten = s.unwrittenOfID() }); err != nil {
		return err
	}
	if err := s.syncCatalog(); err != nil {
		return err
	}
	if err := follow.Walk(s.loop, s.history.Epoch, s.stepHistoryByID, add); err != nil {
		return err
	}
	add(unwritten)
	return nil
}

// unwrittenOfID returns the ended jobs with the query's id whose entries are still in the recorder's buffer. It must run on
// the leader's event loop. It omits jobs that ended while they were delayed: without a sequence, one that is stored a moment
// later would be listed twice.
func (s *search) unwrittenOfID() (refs []ref) {
	for _, entries := range [][]history.Entry{s.recorder.retried, s.recorder.pending} {
		for i := range entries {
			if e := &entries[i]; e.ID == s.ID && e.Seq != 0 && e.State.Ended() {
				r := refOfID(fromHistory, idkeeper.Place{Seq: e.Seq}, e.Seq)
				r.unwritten = new(e.Job)
				refs = append(refs, r)
			}
		}
	}
	return refs
}

// stepHistoryByID searches the next part of the history's index, and advances the cursor w. It returns the locations of
// the ended jobs that might have the query's id and tenant. It must run on the leader's event loop.
func (s *search) stepHistoryByID(w *jobindex.Walk) (refs []ref) {
	ofTenant := jobindex.OfTenant(s.Key)
	for e := range s.catalog.StepByID(jobindex.IDOf(s.ID), w) {
		if ofTenant(e.Tenant) {
			refs = append(refs, refOfID(fromHistory, idkeeper.Place{Seq: seqOf(e), Pos: e.Pos}, e.Seq))
		}
	}
	return refs
}
