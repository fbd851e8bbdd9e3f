package tracker

import (
	"cmp"
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/jobindex"
)

// pageOfID returns the places of an id's jobs, newest first. It asks the sources in the order in which a job passes them. A job is
// stored in the next one before it leaves the last, so one that moves meanwhile is still seen.
func (s *search) pageOfID() (page, error) {
	var refs []ref
	for from := fromDelayed; from <= fromHistory; from++ {
		if !s.reads(from) || (s.Cancel || s.Unfinished) && from > fromQueue {
			continue
		}
		if err := s.syncSource(from, nil); err != nil {
			return page{}, err
		}
		step := func(w *jobindex.Walk) []ref { return s.refsOfID(from, w) }
		if err := walk(s.Tracker, from, step, func(found []ref) { refs = s.firstOfID(append(refs, found...)) }); err != nil {
			return page{}, err
		}
	}
	if len(refs) <= s.Max {
		return page{refs: refs}, nil
	}
	return page{refs: refs[:s.Max], next: &refs[s.Max-1].at}, nil
}

// firstOfID keeps the places of the query's page, and one more that shows whether another page follows.
func (s *search) firstOfID(refs []ref) []ref {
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

// refsOfID takes one step of a walk, on the loop. All places of a job with a sequence get the same cursor.
func (s *search) refsOfID(from source, w *jobindex.Walk) (refs []ref) {
	id, ofTenant := jobindex.IDOf(s.ID), jobindex.OfTenant(s.Key)
	add := func(tenant jobindex.Group, seq, pos, rank uint64) {
		at := Cursor{Source: fromID, Rank: rank}
		if seq == 0 {
			at.Pos = pos
		}
		if ofTenant(tenant) {
			refs = append(refs, ref{source: from, seq: seq, pos: pos, at: at})
		}
	}
	switch from {
	case fromDelayed:
		for r := range s.delayedRows.StepByID(id, w) {
			add(r.Group, 0, r.Pos, math.MaxUint64)
		}
	case fromQueue:
		for r := range s.queuedRows.StepByID(id, w) {
			if !s.q.State().Finished.Has(r.Pos) && ofTenant(r.Group) {
				refs = append(refs, ref{source: from, seq: r.Pos, at: Cursor{Source: fromID, Rank: r.Pos}, recalled: s.recall(r, s.ID)})
			}
		}
	case fromDead:
		for r := range s.deadRows.StepByID(id, w) {
			add(r.Group, r.Value, r.Pos, r.Value)
		}
	case fromHistory:
		for e := range s.catalog.StepByID(id, w) {
			add(e.Tenant, seqOf(e), e.Pos, e.Seq)
		}
	}
	return refs
}
