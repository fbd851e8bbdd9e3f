package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// noPlan overwrites the plan that a tenant's publisher has named. No plan can have this name.
const noPlan = "(none)"

// GivenUpOf returns a tenant's jobs that are about to become dead letters.
func (q *Queue) GivenUpOf(key string) (seqs []uint64) {
	for j := range q.Jobs().Ascend(jobs.GivenUp, 0) {
		if q.keyOf(shareOfJob(j), j.Subject) == key {
			seqs = append(seqs, j.Seq)
		}
	}
	return seqs
}

// Erase forgets a tenant whose jobs up to a sequence have been cancelled: its account, the plan that it has named and its figures. From
// now on, its jobs that have ended so far are [Queue.Erased], their ids are free, and [Queue.Clean] removes their messages as soon as it may.
func (q *Queue) Erase(now time.Time, key string, upTo uint64) {
	q.advance(now)
	q.saveAccount(key, journal.Account{Erased: q.wall(), ErasedTo: upTo, Overwrite: q.accounts.get(key).Overwrite})
	if had, named := q.state.Plans[key]; named && had.Seq <= upTo {
		q.setPlan(key, journal.Named{Plan: noPlan, Seq: upTo, At: q.wall()})
	}
	q.usage.forget(key)
	q.cleaner.resumeErasure(key, q.wall(), q.wall())
}

// Erased reports whether a tenant was erased after a job of it had ended.
func (q *Queue) Erased(key string, ended time.Time) bool {
	at := q.accounts.get(key).Erased
	return at != 0 && journal.InstantOf(ended) <= at
}

// TakeScrub reports whether a tenant was erased since the last call. The journal should then give up its older records.
func (q *Queue) TakeScrub() bool {
	scrub := q.cleaner.erasures.scrub
	q.cleaner.erasures.scrub = false
	return scrub
}

// BeginErasure says that a tenant's jobs are about to be cancelled for [Queue.Erase]. It decides whether they will be overwritten.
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

// Overwrites reports whether an erased tenant's messages will be overwritten, and about how many of all tenants are yet to be.
func (q *Queue) Overwrites(key string) (overwrites bool, pending int) {
	return q.accounts.get(key).Overwrite, q.cleaner.countFinished(func(tenant string) bool { return q.accounts.get(tenant).Overwrite })
}
