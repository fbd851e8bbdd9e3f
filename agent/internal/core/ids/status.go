package ids

import (
	"cmp"
	"maps"
	"strings"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/journal"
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
	s := Standing{Turn: newest.Turn, Superseded: publishedAfter(&newest, h.Seq) || state.Stale[h.Seq] || state.IDs.Superseded.Has(h.Seq)}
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

// publishedAfter reports whether sequences prove that version, a replacing job, was published after the message seq. A
// delayed version gets its sequence only when it is due, so that sequence proves nothing. Once the sweep of a delayed
// version has marked the older messages, the function returns false, and only those marks count.
func publishedAfter(version *journal.Newest, seq uint64) bool {
	switch {
	// A leader that did not record the publish time did not sweep either.
	case version.Handle == "", version.Published == 0:
		return version.Seq > seq
	case version.Sweep != nil:
		return cmp.Or(version.Sweep.Below, version.Seq) > seq
	}
	return false
}

// erasedTo returns the sequence up to which the jobs of key's tenant were erased, or 0 if the tenant was never erased.
func (r *Registry) erasedTo(key string) uint64 {
	token, _, _ := strings.Cut(key, ":")
	tenant, _ := names.DecodeKey(token)
	return r.state.Ledger.Tenants[tenant].ErasedTo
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

// ClaimOn reports whether the id key is really taken, after JetStream has rejected a delayed job as a duplicate. first
// is the handle of the earlier job that JetStream named, or "" if that job is no longer stored.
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

// isFreed reports whether the id key is free again, because the delayed job d that held it was withdrawn, or the job
// that replaced d was. If handle is "" and nothing replaced the job, the id is still taken: the job has run or is still
// going, since the publisher has already looked for a withdrawal mark.
func (r *Registry) isFreed(key, handle string, d *journal.Delayed) bool {
	n := r.state.Newest[key]
	if n.Turn > 0 && n.Handle != handle && (handle == "" || d.Why == journal.Replaced || d.Seq != 0 && d.Seq < n.Seq) {
		return r.state.IDs.Withdrawn.Has(n.Seq) || n.Seq == 0 && n.Freed > 0 || r.isErased(key, n.Seq)
	}
	return r.delayed.Withdrawn(d) || r.isErased(key, d.Seq)
}

// isErased reports whether the job seq has ended, and the tenant of key was erased after the job was stored. It is
// false if seq is 0.
func (r *Registry) isErased(key string, seq uint64) bool {
	return seq != 0 && seq <= r.erasedTo(key) && r.state.Finished.Has(seq)
}

// Claim makes a delayed job that JetStream has stored the holder of its id, and returns the zero Claim. If another job
// holds the id, which JetStream may have forgotten, Claim ends the new job as a duplicate and returns the holder. Claim
// is idempotent.
//
// withdrawn is the handle of a job that has a withdrawal mark, or "". An older agent may have withdrawn that job
// without telling the journal.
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

// EndDelayed ends a delayed job for a reason that frees its id, and returns the result of [delayed.Table.End]. If the
// job is the newest version of its id, the jobs that it replaced in the queue stop holding the id too.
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

// Finished frees the id of a retried dead letter if the retry ends for a reason that frees ids, such as a cancellation.
// It does nothing for an id that was published with the replace option, because the newest version decides whether that
// id is free.
func (r *Registry) Finished(job *Job, why string) {
	if !job.Retried || job.ID == "" || !journal.Withdraws(why) || r.owner.Now().Sub(journal.InstantOf(job.Published)) > r.owner.DedupWindow() {
		return
	}
	if n := r.state.Newest[job.key()]; n.Turn == 0 && n.Freed < job.Seq && len(r.state.Newest) < maxFreed {
		r.set(job.key(), journal.Newest{Since: job.Published, Freed: job.Seq})
	}
}

// Supersede records that a newer job with the same id has replaced the dead letter seq.
func (r *Registry) Supersede(seq uint64) {
	if !r.state.IDs.Superseded.Has(seq) {
		r.owner.Decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}

// ForgetWithdrawn drops the records of withdrawn messages below the given sequence. Call it once JetStream has
// forgotten their ids. It also drops expired reservations.
func (r *Registry) ForgetWithdrawn(below uint64) {
	r.forgetReservations()
	r.forgetExpected()
	r.state.IDs.Withdrawn.DropBelow(below)
	maps.DeleteFunc(r.state.Newest, func(_ string, n journal.Newest) bool { return n.Turn == 0 && n.Freed <= below })
}
