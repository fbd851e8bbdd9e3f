package jobs

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/ordered"
	"github.com/fairlead/fairlead/agent/journal"
)

// loader is the jobs that the state may have and the table does not have yet.
type loader struct {
	pending [][]ordered.Entry
}

// listJobs lists the jobs of a state, ascending.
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

// Reset empties the table, which [Table.Load] then fills from the state. The owner's groups must be new ones from now on.
//
// Until it is full, [Table.Get] and [Table.Apply] load the job that they need, but counts and iterators lack the others.
func (t *Table) Reset(levels int) {
	t.loader = loader{pending: slices.Concat(t.byAge.Pages(), t.loader.pending)}
	t.Counts, t.levels = Counts{}, make([]Counts, levels)
	t.byAge, t.byDue = ordered.Set{}, make([]ordered.Set, levels)
	t.jobs, t.holders, t.stored = map[uint64]*Job{}, map[string]*holder{}, map[string]int{}
}

// Loading reports whether jobs may still be missing.
func (t *Table) Loading() bool { return len(t.loader.pending) > 0 }

// Load adds up to so many of the missing jobs.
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

// load adds a job that the table lacks. It returns nil if the state lacks it too.
func (t *Table) load(seq uint64) *Job {
	t.move(t.owner.Now(), seq)
	j := t.jobs[seq]
	if j != nil {
		t.owner.Loaded(j)
	}
	return j
}
