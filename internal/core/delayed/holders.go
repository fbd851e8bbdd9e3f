package delayed

import (
	"strings"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// Key returns a job's deduplication key: the tenant, which is the last token of subject, joined with the job's id.
// JetStream deduplicates by the same key.
func Key(subject, id string) string {
	return subject[strings.LastIndexByte(subject, '.')+1:] + ":" + id
}

// Holder returns the handle and the entry of the latest delayed job that holds the given deduplication key. The handle
// is "" if no such job is known. The job might have been cancelled or otherwise removed since, which [Table.Withdrawn]
// reports.
func (t *Table) Holder(key string) (handle string, d journal.Delayed) {
	handle = t.holders[key]
	if d = t.state.Delayed[handle]; d.Holds <= t.owner.Now() {
		return "", journal.Delayed{}
	}
	return handle, d
}

// holdsUntil returns the end of the dedup window of a job that was published at the given time, or 0 if that window is
// over.
func (t *Table) holdsUntil(published journal.Instant) journal.Instant {
	now := t.owner.Now()
	if until := min(published, now).Add(t.owner.DedupWindow()); until > now {
		return until
	}
	return 0
}

// hasFreeID reports whether the job has a deduplication id that no delayed job currently holds.
func (t *Table) hasFreeID(job *Job) bool {
	holder, _ := t.Holder(Key(job.Line, job.ID))
	return job.ID != "" && !job.Loose && holder == ""
}

// mayBeClaimedLate reports whether a request to claim the job's id could still arrive from its publisher, although
// another job holds that id.
//
// The leader would normally answer such a request by ending the job as a duplicate. It is too late for that once the
// job has entered the queue. So the table must keep the job's entry, which tells the leader that the job has entered.
// A cancelled job needs its entry too, or the request could give the id to a job that no longer exists.
func (t *Table) mayBeClaimedLate(job *Job) bool {
	inWindow := job.ID != "" && !job.Loose && t.holdsUntil(journal.InstantOf(job.Published)) != 0
	return inWindow && t.Get(job.Handle).Line == "" && !t.hasFreeID(job)
}

// Hold makes a newly published delayed job the holder of its deduplication id. If an earlier job holds the id, the new
// job takes over the rest of that job's dedup window, because the window starts at the id's first publish.
func (t *Table) Hold(job *Job) {
	if job.ID == "" || job.Loose || t.Get(job.Handle).Line != "" {
		return
	}
	d := journal.Delayed{Line: job.Line, ID: job.ID, Holds: t.holdsUntil(journal.InstantOf(job.Published))}
	if before, had := t.Holder(Key(job.Line, job.ID)); before != "" {
		d.Holds, had.Holds = had.Holds, 0
		t.set(before, had)
	} else if d.Holds == 0 {
		return
	}
	t.set(job.Handle, d)
	t.retained.Add(d.Holds.Time(), job.Handle)
}

// Prolong restarts the dedup window of the delayed job with the given handle. Call it after JetStream has stored a
// duplicate of that job. Storing the duplicate restarts JetStream's own window, and the table must do the same.
func (t *Table) Prolong(handle string) {
	d := t.state.Delayed[handle]
	d.Holds = t.owner.Now().Add(t.owner.DedupWindow())
	t.set(handle, d)
}

// index updates the map from deduplication ids to delayed jobs, after a job's entry has changed. Only one job holds an
// id at a time.
func (t *Table) index(handle string, d *journal.Delayed) {
	if d.Holds > t.owner.Now() {
		t.holders[Key(d.Line, d.ID)] = handle
	} else {
		t.unindex(handle, d)
	}
}

func (t *Table) unindex(handle string, d *journal.Delayed) {
	if d.ID == "" {
		return
	}
	if key := Key(d.Line, d.ID); t.holders[key] == handle {
		delete(t.holders, key)
	}
}

// Withdrawn reports whether a delayed job was removed in a way that frees its id, such as a cancellation. It makes no
// difference whether that happened before or after the job entered the queue.
func (t *Table) Withdrawn(d *journal.Delayed) bool {
	return journal.Withdraws(d.Why) || d.Seq != 0 && t.state.IDs.Withdrawn.Has(d.Seq)
}
