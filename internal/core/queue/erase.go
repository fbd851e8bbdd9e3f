package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// noPlan is the placeholder that replaces an erased tenant's plan name in the journal. No real plan can have this name.
const noPlan = "(none)"

// GivenUpOf returns the sequences of the tenant's jobs that have failed permanently and are about to become dead
// letters.
func (q *Queue) GivenUpOf(key string) (seqs []uint64) {
	for j := range q.Jobs().Ascend(jobs.GivenUp, 0) {
		if q.keyOf(shareOfJob(j), j.Subject) == key {
			seqs = append(seqs, j.Seq)
		}
	}
	return seqs
}

// Erase forgets what the queue knows about a tenant: its account, its usage figures, and the plan that its messages
// named. The caller must already have cancelled the tenant's jobs up to the sequence upTo.
//
// The erasure covers the tenant's jobs that have ended so far. [Queue.Erased] returns true for them, their ids can be
// used again, and [Queue.Clean] removes their messages as soon as that is safe.
func (q *Queue) Erase(now time.Time, key string, upTo uint64) {
	q.advance(now)
	q.saveAccount(key, journal.Account{Erased: q.wall(), ErasedTo: upTo, Overwrite: q.accounts.get(key).Overwrite})
	if had, named := q.state.Plans[key]; named && had.Seq <= upTo {
		q.setPlan(key, journal.Named{Plan: noPlan, Seq: upTo, At: q.wall()})
	}
	q.usage.forget(key)
	q.cleaner.resumeErasure(key, q.wall(), q.wall())
}

// Erased reports whether an ended job is covered by an erasure of its tenant's data. That is the case if the tenant was
// erased at or after the given time, at which the job ended.
func (q *Queue) Erased(key string, ended time.Time) bool {
	at := q.accounts.get(key).Erased
	return at != 0 && journal.InstantOf(ended) <= at
}

// TakeScrub reports whether a tenant was erased since the last call, and clears that flag. The caller should then trim
// the journal's older records, which may mention the tenant.
func (q *Queue) TakeScrub() bool {
	scrub := q.cleaner.erasures.scrub
	q.cleaner.erasures.scrub = false
	return scrub
}

// BeginErasure prepares the erasure of a tenant's data. Call it before cancelling the tenant's jobs and calling
// [Queue.Erase]. If the tenant has at most 10,000 stored messages, the erasure will overwrite them on the server's
// disk, so ordinary cleaning skips them from now on.
func (q *Queue) BeginErasure(now time.Time, key string) {
	p := q.Profile(now, key)
	stored := p.Waiting + p.InFlight + p.Later + q.cleaner.countFinished(func(tenant string) bool { return tenant == key })
	a := q.accounts.get(key)
	a.Erasing, a.Overwrite = 0, stored <= maxOverwritten
	if a.Overwrite {
		a.Erasing = q.wall().Add(erasureTimeout)
		q.cleaner.beginErasure(a.Erasing)
	}
	q.saveAccount(key, a)
}

// Overwrites reports whether the given erased tenant's messages will be overwritten on the server's disk. The second
// result estimates how many messages have yet to be overwritten, summed over all erased tenants.
func (q *Queue) Overwrites(key string) (overwrites bool, pending int) {
	return q.accounts.get(key).Overwrite, q.cleaner.countFinished(func(tenant string) bool { return q.accounts.get(tenant).Overwrite })
}
