package jobs

import "github.com/fairlead/fairlead/internal/core/journal"

// Delivery returns the current attempt of a job, and whether the job occupies a slot. A cancelled job occupies its slot
// until its handler has stopped.
func (t *Table) Delivery(seq uint64) (journal.Running, bool) {
	if r, out := t.state.Out[seq]; out {
		return r, true
	}
	r, ok := t.state.Ledger.Revoked[seq]
	return journal.Running{Line: r.Line, Delivery: r.Holder, Origin: r.Token, Terms: r.Terms}, ok && t.state.Finished.Has(seq)
}

// Cancelled reports whether a job was cancelled while running and still occupies its slot.
func (t *Table) Cancelled(seq uint64) bool {
	_, revoked := t.state.Ledger.Revoked[seq]
	return revoked && t.state.Finished.Has(seq)
}

// IsRevoking reports whether a job was cancelled or has timed out, and is waiting for its handler to stop. Call it only
// for a job that is in flight.
func (t *Table) IsRevoking(seq uint64) bool {
	return (t.Count(Revoking) > 0 || t.Loading()) && t.Get(seq).State == Revoking
}

// IsReady reports whether a job has been returned to the queue and may now start again.
func (t *Table) IsReady(seq uint64) bool {
	j := t.Get(seq)
	return j != nil && j.State == Ready
}

// SubjectOf returns the subject of a job in the table.
func (t *Table) SubjectOf(seq uint64) string {
	if r, ok := t.Delivery(seq); ok {
		return r.Line
	}
	return t.state.Back[seq].Line
}
