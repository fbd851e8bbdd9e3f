package jobs

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// loader lists the jobs that have yet to be loaded from the journal's state into the table. A listed job might no
// longer be in that state.
type loader struct {
	pending [][]ordered.Entry
}

// listJobs returns all running, returned and revoked jobs of the journal's state, in ascending order of sequence.
func listJobs(state *journal.State) []ordered.Entry {
	seqs := slices.Collect(maps.Keys(state.Out))
	seqs = slices.AppendSeq(seqs, maps.Keys(state.Back))
	seqs = slices.AppendSeq(seqs, maps.Keys(state.Ledger.Revoked))
	slices.Sort(seqs)
	entries := make([]ordered.Entry, len(seqs))
	for i, seq := range seqs {
		entries[i].Seq = seq
	}
	return entries
}

// Reset empties the table, so that [Table.Load] can rebuild it from the journal's state. After the reset,
// [Owner.GroupOf] must return only newly created groups.
//
// Until loading is complete, [Table.Get] and [Table.Apply] load the job that they need on demand. Counts and iterators
// cover only the jobs that have been loaded so far.
func (t *Table) Reset(levels int) {
	t.loader = loader{pending: slices.Concat(t.byAge.Pages(), t.loader.pending)}
	t.Counts, t.levels = Counts{}, make([]Counts, levels)
	t.byAge, t.byDue = ordered.Set{}, make([]ordered.Set, levels)
	t.jobs, t.holders, t.stored = map[uint64]*Job{}, map[string]*holder{}, map[string]int{}
}

// Loading reports whether [Table.Load] still has jobs to add after a [Table.Reset].
func (t *Table) Loading() bool { return len(t.loader.pending) > 0 }

// Load continues to rebuild the table from the journal's state after a [Table.Reset]. It adds at most the given number
// of jobs.
func (t *Table) Load(limit int) {
	for l := &t.loader; limit > 0 && t.Loading(); {
		page := l.pending[0]
		n := min(limit, len(page))
		for _, e := range page[:n] {
			t.Get(e.Seq)
		}
		limit -= n
		l.pending[0] = page[n:]
		if n == len(page) {
			l.pending[0], l.pending = nil, l.pending[1:]
		}
	}
}

// load adds the job seq from the journal's state to the table, and returns it. It returns nil if the state has no such
// job.
func (t *Table) load(seq uint64) *Job {
	t.move(t.owner.Now(), seq)
	j := t.jobs[seq]
	if j != nil {
		t.owner.Loaded(j)
	}
	return j
}
