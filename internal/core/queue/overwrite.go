package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// A purge or a plain delete leaves a message's bytes in the server's file, and nothing can overwrite them afterwards.
// Regular cleaning must therefore skip an erased tenant's messages, from before they are cancelled until each one is
// overwritten.
const (
	// maxOverwritten is the most stored messages that a tenant may have for its erasure to overwrite them. The server
	// rewrites a file for each message.
	maxOverwritten = 10_000
	// overwriteBatch limits how many messages one removal overwrites, because publishers that need space wait for that
	// removal.
	overwriteBatch = 16
	// erasureTimeout is how long an erasure may take from [Queue.BeginErasure] to [Queue.Erase]. Regular cleaning then
	// resumes, because the erasure's caller may have gone away.
	erasureTimeout = 15 * time.Minute
)

// countFinished counts the finished messages that are still in the stream, for the tenants that the given predicate
// selects.
func (c *cleaner) countFinished(chosen func(key string) bool) (n int) {
	subjects := c.state.Remains.Subjects()
	for subject, ok := subjects.Next(); ok; subject, ok = subjects.Next() {
		if chosen(AddressOf(c.def, subject).Key) {
			n += c.state.Remains.On(subject)
		}
	}
	return n
}

// awaitsOverwriting returns a predicate that tells ordinary cleaning which finished messages to skip. The predicate is
// true for a message that belongs to an erased tenant and must be overwritten on disk. It caches the tenants' accounts,
// so it is valid for only one call of Clean.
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

// beginErasure makes ordinary cleaning skip the messages that a tenant's erasure is going to overwrite on disk. The
// protection lasts until the given time.
func (c *cleaner) beginErasure(until journal.Instant) {
	c.erasures.begunUntil = until
	c.purges = nil // the pending purges may cover the tenant's messages
}
