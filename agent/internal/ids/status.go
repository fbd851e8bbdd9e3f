package ids

import (
	"cmp"
	"maps"
	"strings"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

// Holder is a message of the queue that was stored under an id.
type Holder struct {
	Seq uint64 `json:"seq"`
	ID  string `json:"id"` // of the tenant and of the message, as in a Replacement
}

// Standing says what has become of a holder's claim to its id.
type Standing struct {
	// Withdrawn is the holder, or the version that replaced it, if that was taken out of the queue: the id is free again. Else it is 0.
	Withdrawn uint64 `json:"withdrawn,omitempty"`
	// Superseded is true if a newer version was published, so that the holder must not run again.
	Superseded bool `json:"superseded,omitempty"`
	// Turn is that of the id's newest version.
	Turn uint64 `json:"turn,omitempty"`
	// Unread is true if the leader may not have seen the holder, which may be the stand-in of a delayed job. One that it has seen is withdrawn.
	Unread bool `json:"unread,omitempty"`
	// Delayed says whether a delayed job has the id, if the holder has not.
	Delayed Claim `json:"delayed,omitzero"`
	// Expected is true if none has, but one is being published: ask again in a moment.
	Expected bool `json:"expected,omitempty"`
}

// StandingOf returns the standing of a message.
func (r *Registry) StandingOf(h Holder) Standing {
	state := r.state
	newest := state.Newest[h.ID]
	s := Standing{Turn: newest.Turn, Superseded: publishedAfter(&newest, h.Seq) || state.Stale[h.Seq] || state.IDs.Superseded.Has(h.Seq)}
	switch last := max(h.Seq, newest.Seq); {
	case r.isErased(h.ID, h.Seq): // first, because the answer must not change when later jobs of the id get versions
		s.Withdrawn = h.Seq
	case state.IDs.Withdrawn.Has(last):
		s.Withdrawn = last
	case h.Seq <= newest.Freed && state.Finished.Has(h.Seq):
		s.Withdrawn = h.Seq
	case newest.Handle != "" && state.IDs.Withdrawn.Has(h.Seq): // the id has passed to a delayed version, which Delayed names
		s.Withdrawn = h.Seq
	}
	if handle, d := r.delayed.Holder(h.ID); handle != "" && !r.isFreed(h.ID, handle, &d) {
		s.Delayed = takenBy(handle, &d)
	}
	s.Expected = s.Withdrawn > 0 && !s.Delayed.Taken && r.expects(h.ID)
	return s
}

// publishedAfter reports whether the sequences show that a version was published after a message. A delayed version gets its sequence only
// when it falls due. So once its sweep has marked the older messages, only those marks count.
func publishedAfter(version *journal.Newest, seq uint64) bool {
	switch {
	case version.Handle == "", version.Published == 0: // a leader that did not note the time did not sweep either
		return version.Seq > seq
	case version.Sweep != nil:
		return cmp.Or(version.Sweep.Below, version.Seq) > seq
	}
	return false
}

// erasedTo returns up to which sequence the tenant of an id was erased; 0 if it was not.
func (r *Registry) erasedTo(key string) uint64 {
	token, _, _ := strings.Cut(key, ":")
	tenant, _ := names.DecodeKey(token)
	return r.state.Ledger.Tenants[tenant].ErasedTo
}

// Claim says who holds an id among the delayed jobs.
type Claim struct {
	// Taken is true if another job does. Holder is its handle and Line its subject, if they are known.
	Taken  bool   `json:"taken,omitempty"`
	Holder string `json:"holder,omitempty"`
	Line   string `json:"line,omitempty"`
	// Entered is true if that job is not delayed any more.
	Entered bool `json:"entered,omitempty"`
}

func takenBy(handle string, d *journal.Delayed) Claim {
	return Claim{Taken: true, Holder: handle, Line: d.Line, Entered: d.Seq != 0 || d.Removed}
}

// ClaimOn answers a publisher whose delayed job JetStream has suppressed. first is the handle of the job that JetStream named, if that
// is still stored.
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

// isFreed reports whether the delayed holder of an id was withdrawn, or the version that replaced it. Without a holder, the job has run or
// goes on: its publisher has looked for a mark.
func (r *Registry) isFreed(key, handle string, d *journal.Delayed) bool {
	n := r.state.Newest[key]
	if n.Turn > 0 && n.Handle != handle && (handle == "" || d.Why == journal.Replaced || d.Seq != 0 && d.Seq < n.Seq) {
		return r.state.IDs.Withdrawn.Has(n.Seq) || n.Seq == 0 && n.Freed > 0 || r.isErased(key, n.Seq)
	}
	return r.delayed.Withdrawn(d) || r.isErased(key, d.Seq)
}

// isErased reports whether a message of an id has ended, and its tenant was erased since it was stored. 0 is no message.
func (r *Registry) isErased(key string, seq uint64) bool {
	return seq != 0 && seq <= r.erasedTo(key) && r.state.Finished.Has(seq)
}

// Claim has a delayed job that JetStream has stored hold its id. If another one does, which JetStream has forgotten, the job ends.
// gone is the handle of a job that a mark calls withdrawn, which an older agent may not have told the journal; "" is none.
// It can be called any number of times.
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

// EndDelayed ends a delayed job for a reason that withdraws it; see [delayed.Table.End]. If it is the newest version of its id, the
// jobs that it has replaced in the queue give up the id too.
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

// maxFreed keeps a purge of retried dead letters from pushing the versions of other ids out of the journal.
const maxFreed = 1 << 16

// Finished frees the id of a dead letter whose retried copy ends for a reason that withdraws it. An id with versions follows its
// newest version instead.
func (r *Registry) Finished(job *Job, why string) {
	if !job.Retried || job.ID == "" || !journal.Withdraws(why) || r.owner.Now().Sub(journal.InstantOf(job.Published)) > r.owner.DedupWindow() {
		return
	}
	if n := r.state.Newest[job.key()]; n.Turn == 0 && n.Freed < job.Seq && len(r.state.Newest) < maxFreed {
		r.set(job.key(), journal.Newest{Since: job.Published, Freed: job.Seq})
	}
}

// Supersede notes that a newer version of a dead letter's message was published.
func (r *Registry) Supersede(seq uint64) {
	if !r.state.IDs.Superseded.Has(seq) {
		r.owner.Decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}

// ForgetWithdrawn forgets which messages below a sequence were withdrawn, once JetStream has forgotten their ids.
func (r *Registry) ForgetWithdrawn(below uint64) {
	r.forgetReservations()
	r.forgetExpected()
	r.state.IDs.Withdrawn.DropBelow(below)
	maps.DeleteFunc(r.state.Newest, func(_ string, n journal.Newest) bool { return n.Turn == 0 && n.Freed <= below })
}
