package ids

import (
	"cmp"
	"maps"
	"strings"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Holder identifies a message that was stored in the queue under a deduplication id.
type Holder struct {
	Seq uint64 `json:"seq"`
	ID  string `json:"id"` // the tenant and the job's id, as in a Replacement
}

// Standing is the status of a deduplication id: it says whether the message that was stored under the id (the [Holder])
// still holds it.
type Standing struct {
	// Withdrawn is non-zero if the id is free again. It is then the sequence of the job that was removed from the
	// queue: the holder, or the job that replaced it.
	Withdrawn uint64 `json:"withdrawn,omitempty"`
	// Superseded is true if a newer job has replaced the holder, so that the holder must not run again.
	Superseded bool `json:"superseded,omitempty"`
	// Turn is the version number of the newest job that was published to replace others with this id.
	Turn uint64 `json:"turn,omitempty"`
	// Unread is true if the leader may not have seen the holder yet. The holder may then be a placeholder for a delayed
	// job. The leader withdraws a placeholder as soon as it sees one.
	Unread bool `json:"unread,omitempty"`
	// Delayed says whether a delayed job holds the id. It matters if the holder no longer does.
	Delayed Claim `json:"delayed,omitzero"`
	// Expected is true if no job holds the id, but a delayed job with the id is being published. The caller should ask
	// again shortly.
	Expected bool `json:"expected,omitempty"`
}

// StandingOf reports whether the message h still holds its deduplication id, and if not, whether a newer or a delayed
// job does.
func (r *Registry) StandingOf(h Holder) Standing {
	state := r.state
	newest := state.Newest[h.ID]
	s := Standing{Turn: newest.Turn, Superseded: h.Seq < supersededBelow(&newest) || state.Stale[h.Seq] || state.IDs.Superseded.Has(h.Seq)}
	switch last := max(h.Seq, newest.Seq); {
	// Check for an erasure first, because the answer must not change when the id later gets new versions.
	case r.isErased(h.ID, h.Seq):
		s.Withdrawn = h.Seq
	case state.IDs.Withdrawn.Has(last):
		s.Withdrawn = last
	case h.Seq <= newest.Freed && state.Finished.Has(h.Seq):
		s.Withdrawn = h.Seq
	// The id has passed to a delayed version, which s.Delayed will name.
	case newest.Handle != "" && state.IDs.Withdrawn.Has(h.Seq):
		s.Withdrawn = h.Seq
	}
	if handle, d := r.delayed.Holder(h.ID); handle != "" && !r.isFreed(h.ID, handle, &d) {
		s.Delayed = takenBy(handle, &d)
	}
	s.Expected = s.Withdrawn > 0 && !s.Delayed.Taken && r.expects(h.ID)
	return s
}

// supersededBelow returns the sequence below which all messages were published before a job with the replace option
// (version).
//
// If that job was delayed, it got its sequence only when it became due, so the sequence does not show when it was
// published. For such a job, the leader searches for the older messages and marks them in the journal. Once that search
// is complete, supersededBelow returns 0, and the caller must rely on the marks.
func supersededBelow(version *journal.Newest) uint64 {
	switch {
	case version.RetriedFrom > 0:
		return version.RetriedFrom
	// A leader that did not record the publish time did not sweep either.
	case version.Handle == "", version.Published == 0:
		return version.Seq
	case version.Sweep != nil:
		return cmp.Or(version.Sweep.Below, version.Seq)
	}
	return 0
}

// accountOf returns the account of a tenant, which records the tenant's latest erasure. The argument is a deduplication
// key, which begins with the tenant.
func (r *Registry) accountOf(key string) journal.Account {
	token, _, _ := strings.Cut(key, ":")
	tenant, _ := names.DecodeKey(token)
	return r.state.Ledger.Tenants[tenant]
}

// Claim says whether a delayed job holds a deduplication id, and which job that is.
type Claim struct {
	// Taken is true if another job holds the id. Holder is that job's handle and Line is its subject, if they are
	// known.
	Taken  bool   `json:"taken,omitempty"`
	Holder string `json:"holder,omitempty"`
	Line   string `json:"line,omitempty"`
	// Entered is true if the job that holds the id is no longer delayed.
	Entered bool `json:"entered,omitempty"`
}

func takenBy(handle string, d *journal.Delayed) Claim {
	return Claim{Taken: true, Holder: handle, Line: d.Line, Entered: d.Seq != 0 || d.Removed}
}

// ClaimOn reports whether a deduplication id is really taken, after JetStream has rejected a delayed job as a
// duplicate. The second argument is the handle of the earlier job that JetStream named as the original, or "" if that
// job is no longer stored.
func (r *Registry) ClaimOn(key, first string) Claim {
	if d := r.delayed.Get(first); first != "" && d.Why == "" && d.Seq == 0 {
		return takenBy(first, &d)
	}
	handle, d := r.delayed.Holder(key)
	if r.isFreed(key, handle, &d) {
		return Claim{}
	}
	return takenBy(handle, &d)
}

// isFreed reports whether a deduplication id is free again after the delayed job d held it. The id is free if that job
// was withdrawn, for example by a cancellation. If a newer job has replaced d, the id is free if the newer job was
// withdrawn.
//
// An empty handle means that the leader no longer knows the delayed job. Unless a newer job has replaced it, the id
// then counts as taken. The reason is that the publisher has already looked for the marker that a withdrawal leaves, so
// the job has either run or is still unfinished.
func (r *Registry) isFreed(key, handle string, d *journal.Delayed) bool {
	n := r.state.Newest[key]
	if n.Turn > 0 && n.Handle != handle && (handle == "" || d.Why == journal.Replaced || d.Seq != 0 && d.Seq < n.Seq) {
		return r.state.IDs.Withdrawn.Has(n.Seq) || n.Seq == 0 && n.Freed > 0 || r.isErased(key, n.Seq)
	}
	// A job that was replaced before it entered the queue has no sequence, and a snapshot omits its replacement once
	// that has finished. Only the time of its publish then shows that an erasure covers it.
	erasedWhileDelayed := d.Why == journal.Replaced && d.Published != 0 && d.Published <= r.accountOf(key).Erased
	return r.delayed.Withdrawn(d) || r.isErased(key, d.Seq) || erasedWhileDelayed
}

// isErased reports whether the job with the given sequence has ended, and its tenant was erased after the job was
// stored. The tenant is taken from the deduplication key. The result is false if seq is 0.
func (r *Registry) isErased(key string, seq uint64) bool {
	return seq != 0 && seq <= r.accountOf(key).ErasedTo && r.state.Finished.Has(seq)
}

// Claim gives a newly stored delayed job its deduplication id, and returns the zero Claim if that succeeds. Another job
// can still hold the id, because JetStream can forget ids and so store a duplicate. Claim then ends the new job as a
// duplicate, and returns the job that holds the id. Claim is idempotent.
//
// The second argument is the handle of a job whose id was freed according to a marker in the stream, or "". It is
// needed for stores in which an early version has cancelled a delayed job without recording that in the journal.
func (r *Registry) Claim(job *delayed.Job, withdrawn string) Claim {
	key := delayed.Key(job.Line, job.ID)
	delete(r.expected, key)
	handle, d := r.delayed.Holder(key)
	switch own := r.delayed.Get(job.Handle); {
	case own.Why == journal.Superfluous:
	case own.Line != "" || job.ID == "" || job.Loose:
		return Claim{}
	case handle == "" || handle == withdrawn || r.isFreed(key, handle, &d):
		r.delayed.Hold(job)
		return Claim{}
	default:
		r.delayed.End(job, journal.Superfluous)
		r.delayed.Prolong(handle)
	}
	return takenBy(handle, &d)
}

// EndDelayed ends a delayed job for a reason that frees its id, such as a cancellation. It returns the result of
// [delayed.Table.End]. If the job is the latest one that was published with the replace option for its id, the queued
// jobs that it replaced stop holding the id too.
func (r *Registry) EndDelayed(job *delayed.Job, why string) bool {
	if !r.delayed.End(job, why) {
		return false
	}
	key := delayed.Key(job.Line, job.ID)
	if n := r.state.Newest[key]; n.Handle == job.Handle && n.Seq == 0 && n.Freed == 0 && journal.Withdraws(why) {
		n.Freed = max(r.owner.Known(), 1)
		r.set(key, n)
	}
	return true
}

// maxFreed limits the entries that [Registry.Finished] adds to the journal. Without it, a purge of retried dead letters
// could push the versions of other ids out of the journal.
const maxFreed = 1 << 16

// Finished tells the registry that a job has ended. If the job was a retry of a dead letter, and was cancelled or ended
// in another way that frees ids, Finished frees its id.
//
// It does nothing for an id that was published with the replace option, because the latest such job determines whether
// that id is free.
func (r *Registry) Finished(job *Job, why string) {
	if !job.Retried || job.ID == "" || !journal.Withdraws(why) || r.owner.Now().Sub(journal.InstantOf(job.Published)) > r.owner.DedupWindow() {
		return
	}
	if n := r.state.Newest[job.key()]; n.Turn == 0 && n.Freed < job.Seq && len(r.state.Newest) < maxFreed {
		r.set(job.key(), journal.Newest{Since: job.Published, Freed: job.Seq})
	}
}

// Supersede records that the dead letter with the given sequence is obsolete, because a newer job with the same id has
// replaced it.
func (r *Registry) Supersede(seq uint64) {
	if !r.state.IDs.Superseded.Has(seq) {
		r.owner.Decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}

// ForgetWithdrawn forgets which messages below the given sequence were withdrawn, which means removed in a way that
// freed their ids. Call it once JetStream no longer remembers those ids for deduplication. It also drops the expired
// reservations of ids.
func (r *Registry) ForgetWithdrawn(below uint64) {
	r.forgetReservations()
	r.forgetExpected()
	r.state.IDs.Withdrawn.DropBelow(below)
	maps.DeleteFunc(r.state.Newest, func(_ string, n journal.Newest) bool { return n.Turn == 0 && n.Freed <= below })
}
