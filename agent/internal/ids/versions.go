package ids

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// SweepPatience is how long the publisher of a version waits for its sweep.
	SweepPatience = time.Second
	// concurrencyMargin is how long after a version a job still counts as older. Its publisher cannot have been answered before the sweep ended,
	// so either order is right, and the margin on both sides is for clocks that differ.
	concurrencyMargin = SweepPatience / 2
	// maxClockLead is by how much an earlier leader's clock may have been ahead. No agent has written a later turn.
	maxClockLead = 365 * 24 * time.Hour
	// maxKeptBefore bounds [journal.Newest.KeptBefore].
	maxKeptBefore = 8
)

// Replacement is a version: a message that is to replace the jobs of its id that wait.
type Replacement struct {
	journal.Newest               // the message; Since is when it was published
	ID             string        `json:"id"`               // of the tenant, and of the message
	Within         time.Duration `json:"within,omitempty"` // the first one is not replaced after so long; 0: always
	// First is an earlier message of the id that was published without this wish; the zero value is none. Only older leaders use it.
	First journal.Newest `json:"first,omitzero"`
}

// Newest returns the newest version of an id. The next one's turn is Turn plus one. Since is zero when it does not wait.
func (r *Registry) Newest(key string) journal.Newest {
	n := r.state.Newest[key]
	if !r.isPending(&n) {
		n.Since = time.Time{}
	}
	n.Turn, n.Sweep = max(n.Turn, minTurnAt(r.owner.Now())), nil
	return n
}

// Published takes a version from its publisher, once or more. A version in the queue must be known to the leader.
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

// Judge holds a job against the newest version of its id. It may replace the job, or others. It can be called any number of times.
func (r *Registry) Judge(job *Job) {
	switch {
	case job.ID == "" || r.hasEnded(job) || r.state.Stale[job.Seq]:
	case job.Version == nil || job.Version.ID != job.key() || job.Version.Turn > minTurnAt(r.owner.Now().Add(maxClockLead)):
		r.replaceIfOlder(job)
	case job.Handle != "": // its sequence says nothing of when it was published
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

// applyVersion makes a job the newest of its id, or replaces it when a newer one is known. Jobs in the queue below a sequence are older.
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
		if had.Seq == 0 && m.Seq > 0 { // its time has come
			had.Seq, had.Line, had.Freed = m.Seq, m.Line, 0
			r.set(key, had)
		}
		return
	case m.Turn < had.Turn:
		r.replace(job)
		return
	}
	m.Turn, m.Kept = max(m.Turn, had.Turn+1), had.Kept // of two that were published at once, the second one is newer
	m.KeptBefore = had.KeptBefore
	if !job.Retried { // a dead letter is older than whatever waits
		m.Sweep = &journal.Sweep{Below: below, Within: v.Within}
	} else if had.Sweep != nil {
		m.Sweep, m.Published = had.Sweep, had.Published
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

// keptBefore adds the last kept version to the earlier ones, because another one takes its place. A due job needs a quarter of a second
// or more to enter the queue. Without the list, no version would get there if the longest wait is shorter than that.
func (r *Registry) keptBefore(n *journal.Newest, now time.Time) string {
	handles := slices.DeleteFunc(append(strings.Fields(n.KeptBefore), n.Kept), func(handle string) bool {
		due, wasDelayed := names.ParseHandle(handle)
		return !wasDelayed || now.Sub(due) > delayed.Memory
	})
	if len(handles) > maxKeptBefore { // those that are about to enter must stay, or none would ever make it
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
	job := delayed.Job{Handle: n.Handle, Line: n.Line, ID: id, Kind: n.Kind, Lock: n.Lock, LockLimit: n.LockLimit, Published: published}
	return &Job{Job: job, Seq: n.Seq}
}

// waitingSince returns from when a version's longest wait counts, once it has replaced a job that has waited since a time. If that
// job's wait was over already, the version begins a new one, as its publisher has assumed. With the old time, no later version would
// ever be due in time to be spared.
func waitingSince(version *journal.Newest, since time.Time, within time.Duration) time.Time {
	if since.IsZero() || !since.Before(version.Since) || isOverdue(since, version.Published.Time(), within) {
		return version.Since
	}
	return since
}

// isOverdue reports whether the longest wait is over for a job that has waited since a time. A wait of 0 never is.
func isOverdue(since, now time.Time, within time.Duration) bool {
	return within > 0 && !since.IsZero() && now.Sub(since) >= within
}

// mustKeep reports whether a job has waited so long when a version comes that it must run all the same. One that is not due would only
// run after the version.
func mustKeep(old *Job, since, now time.Time, within time.Duration) bool {
	due, _ := names.ParseHandle(old.Handle)
	return isOverdue(since, now, within) && due.Before(now.Add(time.Microsecond)) // a handle rounds its time up
}

// replaceIfOlder replaces a job that is no version, if a sweep is under way and the job is older than its version.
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

// isOlder reports whether a job was published before a version. Sequences say so where both went straight into the queue.
func isOlder(job *Job, n *journal.Newest) bool {
	switch {
	case job.Seq > 0 && job.Seq < n.Sweep.Below:
		return true
	case job.Handle == "" && n.Handle == "":
		return false
	}
	return journal.InstantOf(job.Published) <= n.Published.Add(concurrencyMargin)
}

// Sweeping reports whether the newest version of an id has yet to replace older jobs, and returns its turn.
func (r *Registry) Sweeping(key string) (turn uint64, sweeping bool) {
	n := r.state.Newest[key]
	return n.Turn, n.Sweep != nil
}

// Swept ends the sweep of a version: every job of its id that was stored when it began has been judged.
func (r *Registry) Swept(key string, turn uint64) {
	if n := r.state.Newest[key]; n.Turn == turn && n.Sweep != nil {
		n.Sweep = nil
		r.set(key, n)
	}
}

// isPending reports whether nobody has had a version yet, or it came back.
func (r *Registry) isPending(n *journal.Newest) bool {
	if n.Seq == 0 {
		return n.Handle != "" && n.Freed == 0
	}
	return r.owner.Pending(n.Seq)
}

// replace finishes a job that waits, now; and one that an app has, when the app does not finish it.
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

// markStale prevents retries of a message: after a newer version, one would bring back what is out of date.
func (r *Registry) markStale(seq uint64) {
	if seq > 0 && !r.state.Finished.Has(seq) && !r.state.Stale[seq] {
		r.owner.Decide(journal.Op{Kind: journal.Stale, Seq: seq})
	}
}
