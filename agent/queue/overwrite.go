package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// A purge or a plain delete leaves a message's bytes in the server's file, and nothing can overwrite them afterwards. So the usual
// cleaning has to leave an erased tenant's messages alone, from before they are cancelled until each is overwritten.
const (
	// maxOverwritten bounds the stored messages of a tenant whose erasure overwrites them. The server rewrites a file for each one.
	maxOverwritten = 10_000
	// overwriteBatch bounds one such removal, because publishers that need room wait for it.
	overwriteBatch = 16
	// erasureTimeout is how long an erasure may take from its beginning to [Queue.Erase]. Its caller may have gone away.
	erasureTimeout = 15 * time.Minute
)

// countFinished counts the finished messages of some tenants that are still stored.
func (c *cleaner) countFinished(chosen func(key string) bool) (n int) {
	subjects := c.state.Remains.Subjects()
	for subject, ok := subjects.Next(); ok; subject, ok = subjects.Next() {
		if chosen(AddressOf(c.def, subject).Key) {
			n += c.state.Remains.On(subject)
		}
	}
	return n
}

// awaitsOverwriting returns a test for the finished messages that only an erasure may remove. It is valid during one call of Clean.
func (c *cleaner) awaitsOverwriting(now journal.Instant) func(seq uint64, subject string) bool {
	if e := &c.erasures; e.begunUntil <= now && len(e.unclassified)+len(e.removable)+len(e.deferred) == 0 {
		return func(uint64, string) bool { return false }
	}
	accounts := map[string]journal.Account{}
	return func(seq uint64, subject string) bool {
		a, known := accounts[subject]
		if !known {
			a = c.accounts.get(AddressOf(c.def, subject).Key)
			accounts[subject] = a
		}
		return a.Overwrite && (a.Erasing > now || seq <= a.ErasedTo)
	}
}

// beginErasure keeps the usual cleaning from removing messages that are to be overwritten, until a time.
func (c *cleaner) beginErasure(until journal.Instant) {
	c.erasures.begunUntil = until
	c.purges = nil // they were chosen without regard to the tenant
}
