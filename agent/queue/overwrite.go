package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// A purge or a plain delete leaves a message's bytes in the server's file, and nothing can overwrite them afterwards. So the usual
// cleaning has to leave an erased tenant's messages alone, from before they are cancelled until each is overwritten.
const (
	// mostOverwritten bounds the stored messages of a tenant whose erasure overwrites them. The server rewrites a file for each one.
	mostOverwritten = 10_000
	// overwrittenTogether bounds one such removal, because publishers that need room wait for it.
	overwrittenTogether = 16
	// erasingFor is how long an erasure may take from its beginning to [Queue.Erase]. Its caller may have gone away.
	erasingFor = 15 * time.Minute
)

// BeginErasure says that a tenant's jobs are about to be cancelled for [Queue.Erase]. It decides whether they will be overwritten.
func (q *Queue) BeginErasure(now time.Time, key string) {
	p := q.Profile(now, key)
	stored := p.Waiting + p.InFlight + p.Later + q.finishedOf(func(tenant string) bool { return tenant == key })
	a := q.accountOf(key)
	a.Erasing, a.Overwrite = 0, stored <= mostOverwritten
	if a.Overwrite {
		a.Erasing = q.wall().Add(erasingFor)
		q.erasures.begunUntil = a.Erasing
		q.purges = nil // they were chosen without regard to the tenant
	}
	q.rewrite(key, a)
}

// Overwrites reports whether an erased tenant's messages will be overwritten, and about how many of all tenants are yet to be.
func (q *Queue) Overwrites(key string) (overwrites bool, pending int) {
	return q.accountOf(key).Overwrite, q.finishedOf(func(tenant string) bool { return q.accountOf(tenant).Overwrite })
}

// finishedOf counts the finished messages of some tenants that are still stored.
func (q *Queue) finishedOf(chosen func(key string) bool) (n int) {
	subjects := q.state.Remains.Subjects()
	for subject, ok := subjects.Next(); ok; subject, ok = subjects.Next() {
		if chosen(AddressOf(&q.def, subject).Key) {
			n += q.state.Remains.On(subject)
		}
	}
	return n
}

// awaitsOverwriting returns a test for the finished messages that only an erasure may remove. It is valid during one call of Clean.
func (q *Queue) awaitsOverwriting(now journal.Instant) func(seq uint64, subject string) bool {
	if e := &q.erasures; e.begunUntil <= now && len(e.unsifted)+len(e.stored)+len(e.held) == 0 {
		return func(uint64, string) bool { return false }
	}
	accounts := map[string]journal.Account{}
	return func(seq uint64, subject string) bool {
		a, known := accounts[subject]
		if !known {
			a = q.accountOf(AddressOf(&q.def, subject).Key)
			accounts[subject] = a
		}
		return a.Overwrite && (a.Erasing > now || seq <= a.ErasedTo)
	}
}
