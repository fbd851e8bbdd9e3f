package ids

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// SweepPatience is how long the publisher of a replacing job waits for the leader to find and replace the older
	// jobs of its id.
	SweepPatience = time.Second
	// concurrencyMargin is how much later than a replacing job another job may have been published and still count as
	// older. The replacing job's publisher waits up to SweepPatience for the sweep, so it was still waiting within this
	// margin. The two publishes were therefore concurrent, and either order is correct. Half of SweepPatience leaves
	// room for clock skew in both directions.
	concurrencyMargin = SweepPatience / 2
	// maxClockLead is how far ahead an earlier leader's clock may have been. A version number that implies a later time
	// was not assigned by any agent.
	maxClockLead = 365 * 24 * time.Hour
	// maxKeptBefore limits the number of handles in [journal.Newest.KeptBefore].
	maxKeptBefore = 8
)

// Replacement describes a job that was published to replace the waiting jobs with the same id. Such a job is called a
// version of the id.
type Replacement struct {
	journal.Newest               // the job itself; Since is its publish time
	ID             string        `json:"id"`               // the tenant and the job's id
	Within         time.Duration `json:"within,omitempty"` // a job that has waited this long is not replaced; 0 means no limit
}

// Newest returns the latest job that was published with the replace option for the given id. In the result, Turn is a
// version number, and the next such job must use that number plus one. The Since field is zero if the job is no longer
// waiting.
func (r *Registry) Newest(key string) journal.Newest {
	n := r.state.Newest[key]
	if !r.isPending(&n) {
		n.Since = time.Time{}
	}
	n.Turn, n.Sweep = max(n.Turn, minTurnAt(r.owner.Now())), nil
	return n
}

// Published tells the registry of a new job that was published with the replace option. The job replaces the previous
// such job with the same id. If the new job is in the queue rather than delayed, the leader must already know its
// sequence. Published is idempotent.
func (r *Registry) Published(v *Replacement) {
	_, id, _ := strings.Cut(v.ID, ":")
	job := jobOf(&v.Newest, id)
	job.Published, job.Version = v.Since, v
	if r.hasEnded(job) {
		return
	}
	r.applyVersion(job, cmp.Or(v.Seq, r.owner.Known()+1))
	if job.Seq == 0 {
		r.delayed.Hold(&job.Job)
	}
}

// Judge compares a job with the latest job that was published with the replace option for the same id. It ends the
// outdated one of the two as replaced. It is idempotent.
func (r *Registry) Judge(job *Job) {
	switch {
	case job.ID == "" || r.hasEnded(job) || r.state.Stale[job.Seq]:
	case job.Version == nil || job.Version.ID != job.key() || job.Version.Turn > minTurnAt(r.owner.Now().Add(maxClockLead)):
		r.replaceIfOlder(job)
	// The job was delayed, so its sequence does not show when it was published.
	case job.Handle != "":
		r.applyVersion(job, 0)
	default:
		r.applyVersion(job, job.Seq)
	}
}

func (r *Registry) hasEnded(job *Job) bool {
	if job.Seq == 0 {
		return r.delayed.Get(job.Handle).Why != ""
	}
	return r.state.Finished.Has(job.Seq)
}

// applyVersion records a job that was published with the replace option as the newest version of its id. The previous
// version is ended as replaced, unless it has already reached the maximum wait. If an even newer version is known, the
// given job is ended as replaced instead.
//
// The second argument is a sequence. Jobs in the queue with a lower sequence count as older than the given job.
func (r *Registry) applyVersion(job *Job, below uint64) {
	v, key := job.Version, job.key()
	m := journal.Newest{Turn: v.Turn, Seq: job.Seq, Line: job.Line, Handle: job.Handle, Since: v.Since, Published: journal.InstantOf(v.Since)}
	if m.Seq == 0 {
		m.Kind, m.Lock, m.LockLimit = job.Kind, job.Lock, job.LockLimit
	}
	had := r.state.Newest[key]
	switch {
	case m.Name() == had.Kept || m.Handle != "" && strings.Contains(had.KeptBefore, m.Handle):
		r.markStale(m.Seq)
		return
	case m.Name() == had.Name():
		if had.Seq == 0 && m.Seq > 0 { // the delayed version has entered the queue
			had.Seq, had.Line, had.Freed = m.Seq, m.Line, 0
			r.set(key, had)
		}
		return
	case m.Turn < had.Turn:
		r.replace(job)
		return
	}
	// Of two versions that were published concurrently, the one that arrives second is newer.
	m.Turn, m.Kept = max(m.Turn, had.Turn+1), had.Kept
	m.KeptBefore = had.KeptBefore
	if !job.Retried { // a retried dead letter is older than any waiting job
		m.Sweep = &journal.Sweep{Below: below, Within: v.Within}
	} else if had.Sweep != nil {
		m.Sweep, m.Published = had.Sweep, had.Published
	}
	if job.Retried {
		m.RetriedFrom = cmp.Or(had.RetriedFrom, supersededBelow(&had)+1) // the original must not be retried again
	}
	old := jobOf(&had, job.ID)
	switch {
	case !r.isPending(&had):
		r.markStale(had.Seq)
	case mustKeep(old, had.Since, v.Since, v.Within):
		m.Kept, m.KeptBefore = had.Name(), r.keptBefore(&had, v.Since)
		r.markStale(had.Seq)
	default:
		r.replace(old)
		m.Since = waitingSince(&m, had.Since, v.Within)
	}
	r.set(key, m)
}

// keptBefore returns the handles of the delayed jobs that must still run although newer jobs have replaced them,
// because they had reached the maximum wait. The result is the new value of n.KeptBefore. It includes the job in
// n.Kept, which is about to be overwritten.
//
// The list is needed because a due job takes at least a quarter of a second to enter the queue. With a shorter maximum
// wait and no list, each job would be replaced before it got there.
func (r *Registry) keptBefore(n *journal.Newest, now time.Time) string {
	handles := slices.DeleteFunc(append(strings.Fields(n.KeptBefore), n.Kept), func(handle string) bool {
		due, wasDelayed := names.ParseHandle(handle)
		return !wasDelayed || now.Sub(due) > delayed.Memory
	})
	// Keep the versions that are about to enter the queue, or none would ever get there.
	if len(handles) > maxKeptBefore {
		over := slices.IndexFunc(handles, func(handle string) bool {
			d := r.delayed.Get(handle)
			return d.Seq != 0 || d.Why != ""
		})
		if over < 0 {
			over = maxKeptBefore
		}
		handles = slices.Delete(handles, over, over+1)
	}
	return strings.Join(handles, " ")
}

func jobOf(n *journal.Newest, id string) *Job {
	published := n.Since
	if n.Published != 0 {
		published = n.Published.Time()
	}
	job := delayed.Job{
		Handle: n.Handle, Line: n.Line, ID: id, Published: published,
		Kind: n.Kind, Lock: n.Lock, LockLimit: n.LockLimit,
	}
	return &Job{Job: job, Seq: n.Seq}
}

// waitingSince returns the start of the maximum wait for a new job (version) that has replaced an older job. The other
// arguments are the time at which the older job began to wait, and the length of the maximum wait. Normally the new job
// inherits the older job's start time.
//
// If the older job's maximum wait was already over, the new job starts a new wait, as its publisher assumed. If it
// inherited the old start time, no later job would ever be due early enough to be exempt from replacement.
func waitingSince(version *journal.Newest, since time.Time, within time.Duration) time.Time {
	if since.IsZero() || !since.Before(version.Since) || isOverdue(since, version.Published.Time(), within) {
		return version.Since
	}
	return since
}

// isOverdue reports whether a job has reached its maximum wait. The job began to wait at the first time argument, and
// the duration argument is the maximum wait. The result is false if either of them is zero.
func isOverdue(since, now time.Time, within time.Duration) bool {
	return within > 0 && !since.IsZero() && now.Sub(since) >= within
}

// mustKeep reports whether an older job must still run although its replacement arrives now, because the older job has
// reached the maximum wait. The result is false for a delayed job that is not due yet, because that job would run only
// after its replacement.
func mustKeep(old *Job, since, now time.Time, within time.Duration) bool {
	due, _ := names.ParseHandle(old.Handle)
	return isOverdue(since, now, within) && due.Before(now.Add(time.Microsecond)) // the time in a handle is rounded up
}

// replaceIfOlder ends an ordinary job as replaced, if it is older than the latest job that was published with the
// replace option for the same id. It acts only while the search for such older jobs is still in progress. If the older
// job has reached the maximum wait, it is not replaced, and runs once without retries.
func (r *Registry) replaceIfOlder(job *Job) {
	key := job.key()
	n := r.state.Newest[key]
	if n.Sweep == nil || !isOlder(job, &n) {
		return
	}
	if mustKeep(job, job.Published, n.Published.Time(), n.Sweep.Within) {
		r.markStale(job.Seq)
		return
	}
	if since := waitingSince(&n, job.Published, n.Sweep.Within); !since.Equal(n.Since) && (job.Seq == 0 || r.owner.Pending(job.Seq)) {
		n.Since = since
		r.set(key, n)
	}
	r.replace(job)
}

// isOlder reports whether a job was published before n, which is a job with the replace option. n.Sweep must not be
// nil. The first rule that applies decides:
//
//   - The job is older if its sequence is less than n.Sweep.Below.
//   - The job is newer if neither of the two was delayed.
//   - The job is older if it was published at most concurrencyMargin after n.
func isOlder(job *Job, n *journal.Newest) bool {
	switch {
	case job.Seq > 0 && job.Seq < n.Sweep.Below:
		return true
	case job.Handle == "" && n.Handle == "":
		return false
	}
	return journal.InstantOf(job.Published) <= n.Published.Add(concurrencyMargin)
}

// Sweeping reports whether the older jobs with the given id have yet to be found and replaced. It also returns the
// version number of the job that replaces them, which is the latest job with the replace option.
func (r *Registry) Sweeping(key string) (turn uint64, sweeping bool) {
	n := r.state.Newest[key]
	return n.Turn, n.Sweep != nil
}

// Swept tells the registry that the search for older jobs to replace is complete, for the given id and version number.
// Before the call, pass every job with that id to [Registry.Judge], if the job was stored when the search began.
func (r *Registry) Swept(key string, turn uint64) {
	if n := r.state.Newest[key]; n.Turn == turn && n.Sweep != nil {
		n.Sweep = nil
		r.set(key, n)
	}
}

// isPending reports whether the job n is delayed, or is waiting in the queue for its first attempt or a retry.
func (r *Registry) isPending(n *journal.Newest) bool {
	if n.Seq == 0 {
		return n.Handle != "" && n.Freed == 0
	}
	return r.owner.Pending(n.Seq)
}

// replace ends a delayed or waiting job with the state "replaced". A running job is allowed to complete its current
// attempt, but is marked so that it is not retried.
func (r *Registry) replace(job *Job) {
	seq := job.Seq
	if seq == 0 && !r.delayed.End(&job.Job, journal.Replaced) {
		seq = r.delayed.Get(job.Handle).Seq
	}
	if seq > 0 && r.owner.Pending(seq) {
		r.owner.Replace(seq, job.Line, job.ID)
		return
	}
	r.markStale(seq)
}

// markStale prevents retries of the job seq, because a retry after a newer version has run would apply outdated data.
func (r *Registry) markStale(seq uint64) {
	if seq > 0 && !r.state.Finished.Has(seq) && !r.state.Stale[seq] {
		r.owner.Decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}
