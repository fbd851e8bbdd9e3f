package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// cleaner holds the leader's state for garbage collection, which removes finished messages from the stream in batches.
type cleaner struct {
	cleaning      bool
	cleanAgain    bool      // run a full cleanup as soon as the current one ends
	agesQueriedAt time.Time // when queryMessageAges last ran a query
	scrubbedAt    time.Time // when the leader last had the journal scrubbed
	afterCleanup  []func()  // replies to publishers that wait for free capacity
}

const (
	// maxGarbageMessages and maxGarbageBytes limit the number and the total size of the finished messages that may stay
	// in the stream among unfinished ones.
	maxGarbageMessages = 1_000_000
	maxGarbageBytes    = 1 << 30
	// minDeleteBatch and maxDeleteBatch bound the limit on single deletes in one cleanup. The limit grows with the
	// amount of garbage; see deleteBatchSize.
	minDeleteBatch = 256
	maxDeleteBatch = 4096
)

// garbageThreshold returns the number of finished messages in the stream at which the leader deletes them at full
// speed. That number is three quarters of the most that are allowed to stay stored, which leaves room for the jobs that
// finish during a cleanup.
func garbageThreshold(ends Ends) int {
	size := max(ends.Bytes/max(ends.Messages, 1), 1)
	return max(int(min(maxGarbageMessages, maxGarbageBytes/size))/4*3, 1)
}

// deleteBatchSize returns how many messages one cleanup is allowed to delete. The batch grows as the number of finished
// messages approaches the bound, which is the result of garbageThreshold. A [World] deletes a larger batch with more
// concurrency, so deletion speeds up until it keeps pace with the jobs that finish.
func deleteBatchSize(finished, bound int) int {
	return min(max(finished/max(bound/maxDeleteBatch, 1), minDeleteBatch), maxDeleteBatch)
}

// collectGarbage does the leader's periodic cleanup, twice per heartbeat interval until its leadership ends. It removes
// finished messages from the queue's stream, and deletes delayed jobs that have ended or entered the queue. It also
// removes the records of erased tenants from the journal.
func (l *leader) collectGarbage() {
	if l.isStopped() {
		l.share.Update(l.m.o.ReadAhead, false)
		return
	}
	l.w.After(l.m.o.Beat/2, l.collectGarbage)
	l.q.NoteBegins(l.m.o.Litter)
	l.q.Audit()
	l.startCleanup(l.q.BlocksASubject())
	l.removeDelayed() // a backup's hold may have ended
	l.queryMessageAges()
	l.scrub()
	l.commit(nil)
	l.makeProgress()
}

// ageQueryInterval is the minimum time between two queries of queryMessageAges.
const ageQueryInterval = 5 * time.Second

// queryMessageAges finds out which messages from before this leader's election are older than the deduplication window,
// and tells the queue.
//
// A finished job with an id is removed only once it is known to be that old. Without this query, such jobs would never
// be removed if no leader lasted for a whole window. Stored times are compared only with the server's clock, so clock
// skew between agent and server does not matter.
func (l *leader) queryMessageAges() {
	now := l.w.Now()
	if !l.q.NeedsAges(now) || now.Sub(l.agesQueriedAt) < ageQueryInterval || l.ends.Now.IsZero() {
		return
	}
	l.agesQueriedAt = now
	window, seen := l.q.Definition().DedupWindow, l.q.State().Seen
	began := l.ends.Now.Add(-window) // ends.Now is slightly old, which only keeps messages longer
	if !seen.At.After(began) {
		l.q.NoteAge(journal.Mark{Seq: seen.Seq, At: now.Add(-window)})
		return
	}
	l.w.Since(began, func(first journal.Mark, err error) {
		if err == nil && first.Seq > 0 && !l.isStopped() { // "no such message" may be a read error, so it proves nothing
			l.q.NoteAge(journal.Mark{Seq: min(first.Seq-1, seen.Seq), At: now.Add(-window)})
		}
	})
}

// startCleanup selects a batch of finished messages, records their removal in the journal, and then deletes them from
// the stream. Pass true to remove every finished message, which is needed when the stream has reached its limit.
//
// No cleanup starts during another cleanup, or while the leader is loading the stream's message counts. A running
// backup also prevents a cleanup, unless a publisher is waiting for capacity.
//
// The journal record comes first for two reasons. A deposed leader cannot write the record, and so deletes nothing. And
// if the deletion is interrupted, the next leader can complete it. While the NATS store is full, the deletion can
// precede the record; see whenReleased.
func (l *leader) startCleanup(all bool) {
	if l.cleaning || l.listing {
		l.cleanAgain = l.cleanAgain || all
		return
	}
	if len(l.afterCleanup) == 0 && l.isHeldForBackup() { // a waiting publisher takes precedence over a backup
		l.finishCleanup()
		return
	}
	all, l.cleanAgain = all || l.cleanAgain, false
	limits := queue.Litter{Some: l.m.o.Litter, Most: garbageThreshold(l.ends), NoPurges: !l.mayPurge()}
	batch := min(deleteBatchSize(l.q.State().Remains.Len(), limits.Most), limits.Some, journal.SeqsIn(l.log.OpBytes()))
	op, more := l.q.Clean(l.w.Now(), all || l.isNearLimit(), limits, batch)
	if op.Kind != journal.Clean {
		l.finishCleanup()
		return
	}
	l.cleaning = true
	l.commit(func() {
		l.executeCleanup(op, func() {
			l.cleaning = false
			if l.cleanAgain || more {
				l.startCleanup(false)
				return
			}
			l.finishCleanup()
		})
	})
}

// isHeldForBackup reports whether the leader should postpone deleting messages, so that a running backup can read all
// of them. It returns false while the NATS store is full, even during a backup.
func (l *leader) isHeldForBackup() bool {
	return l.m.o.BackupHold != nil && !l.log.StoreFull() && l.m.o.BackupHold()
}

// executeCleanup deletes the messages that a [journal.Clean] operation names, and retries until that succeeds. It then
// calls the callback. The operation must already be committed to the journal. For any other kind of operation,
// executeCleanup only calls the callback.
func (l *leader) executeCleanup(op journal.Op, then func()) {
	if op.Kind != journal.Clean {
		then()
		return
	}
	l.w.Remove(op, func(err error) {
		switch {
		case l.isStopped():
		case err != nil:
			l.w.After(l.m.retryDelay(), l.unlessStopped(func() { l.executeCleanup(op, then) }))
		default:
			then()
		}
	})
}

// finishCleanup runs when a cleanup of the stream is over. It tells the publishers that were waiting for it to retry
// their publishes, and then serves the remaining requests for free capacity.
func (l *leader) finishCleanup() {
	waiting := l.afterCleanup
	l.afterCleanup = nil
	for _, f := range waiting {
		f()
	}
	l.freeCapacity()
}

// isNearLimit reports whether the NATS store is full, its disk needs room, or the stream is above 90% of its message or
// byte limit. If so, a cleanup removes all finished messages. If tenants share the storage, that applies from 40%,
// because finished jobs would count against their tenant from 50%. It also applies if the list of finished messages
// takes too much of the journal.
func (l *leader) isNearLimit() bool {
	if l.log.StoreFull() || l.q.CrowdsJournal() || l.m.o.DiskNeedsRoom != nil && l.m.o.DiskNeedsRoom() {
		return true
	}
	limits := &l.q.Definition().Limits
	tenths := uint64(9)
	if l.q.Definition().FairShare.Storage {
		tenths = 4
	}
	near := func(have uint64, most int64) bool { return most > 0 && have > uint64(most)/10*tenths }
	return near(uint64(l.q.Size()), limits.MaxMessages) || near(l.ends.Bytes, limits.MaxBytes)
}
