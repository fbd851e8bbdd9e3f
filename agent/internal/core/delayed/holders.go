package delayed

import (
	"strings"

	"github.com/fairlead/fairlead/agent/journal"
)

// Key returns a job's deduplication key: the tenant, which is the last token of subject, joined with the job's id.
// JetStream deduplicates by the same key.
func Key(subject, id string) string {
	return subject[strings.LastIndexByte(subject, '.')+1:] + ":" + id
}

// Holder returns the handle and entry of the latest delayed job that holds the deduplication key. The job may since
// have been withdrawn; see [Table.Withdrawn]. The handle is "" if no such job is known.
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

// mayBeClaimedLate reports whether the job's publisher may still ask the leader for an id that another job holds. That
// request would end the job as a duplicate. If the job enters the queue first, its entry must be kept, so that the
// leader can see that the request is too late.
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
// duplicate of that job, because JetStream's own window restarts then.
func (t *Table) Prolong(handle string) {
	d := t.state.Delayed[handle]
	d.Holds = t.owner.Now().Add(t.owner.DedupWindow())
	t.set(handle, d)
}

// index updates the holders map after the entry d has changed. Only one entry holds an id at a time.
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

// Withdrawn reports whether a delayed job was removed in a way that frees its id, such as a cancellation. That may have
// happened before or after it entered the queue.
func (t *Table) Withdrawn(d *journal.Delayed) bool {
	return journal.Withdraws(d.Why) || d.Seq != 0 && t.state.IDs.Withdrawn.Has(d.Seq)
}
