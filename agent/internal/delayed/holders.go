package delayed

import (
	"strings"

	"github.com/fairlead/fairlead/agent/journal"
)

// Key joins a job's tenant and its id. It is also the id that JetStream suppresses.
func Key(subject, id string) string {
	return subject[strings.LastIndexByte(subject, '.')+1:] + ":" + id
}

// Holder returns the latest delayed job that holds a [Key], or did until it was withdrawn. The handle is "" if none is known.
func (t *Table) Holder(key string) (handle string, d journal.Delayed) {
	handle = t.holders[key]
	if d = t.state.Delayed[handle]; d.Holds <= t.owner.Now() {
		return "", journal.Delayed{}
	}
	return handle, d
}

// holdsUntil returns until when a job that was published at a time can hold its id; 0 if that is over.
func (t *Table) holdsUntil(published journal.Instant) journal.Instant {
	now := t.owner.Now()
	if until := min(published, now).Add(t.owner.DedupWindow()); until > now {
		return until
	}
	return 0
}

// hasFreeID reports whether a job has an id that no entry holds.
func (t *Table) hasFreeID(job *Job) bool {
	holder, _ := t.Holder(Key(job.Line, job.ID))
	return job.ID != "" && !job.Loose && holder == ""
}

// mayBeClaimedLate reports whether a job's publisher may yet ask for an id that another job holds. That request would end the job as a
// duplicate. So if the job enters first, its entry must stay to show that it is too late for that.
func (t *Table) mayBeClaimedLate(job *Job) bool {
	inWindow := job.ID != "" && !job.Loose && t.holdsUntil(journal.InstantOf(job.Published)) != 0
	return inWindow && t.Get(job.Handle).Line == "" && !t.hasFreeID(job)
}

// Hold passes an id to a job that was just published. The window counts from the id's first publish.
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

// Prolong has a holder keep its id for a whole window from now on: JetStream does, because it has stored a duplicate.
func (t *Table) Prolong(handle string) {
	d := t.state.Delayed[handle]
	d.Holds = t.owner.Now().Add(t.owner.DedupWindow())
	t.set(handle, d)
}

// index keeps holders in line with an entry. Only one entry holds an id at a time.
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

// Withdrawn reports whether a job has given its id back, before or after it entered the queue.
func (t *Table) Withdrawn(d *journal.Delayed) bool {
	return journal.Withdraws(d.Why) || d.Seq != 0 && t.state.IDs.Withdrawn.Has(d.Seq)
}
