package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// cleaner removes finished messages from the stream, afterwards and together.
type cleaner struct {
	cleaning      bool
	cleanAgain    bool      // as soon as the present removal is over
	agesQueriedAt time.Time // see queryMessageAges
	scrubbedAt    time.Time // when the journal was last told to
	afterCleanup  []func()  // publishers that were refused for want of room
}

const (
	// maxGarbageMessages and maxGarbageBytes are how many finished messages may lie among unfinished ones, and how much room they may take.
	maxGarbageMessages = 1_000_000
	maxGarbageBytes    = 1 << 30
	// One removal deletes at most so many single ones: the first number while there are few, the second one at the bound.
	minDeleteBatch = 256
	maxDeleteBatch = 4096
)

// garbageThreshold returns from how many finished messages on the cleaner does all that it can. That leaves a quarter of the bound for what
// is finished meanwhile.
func garbageThreshold(ends Ends) int {
	size := max(ends.Bytes/max(ends.Messages, 1), 1)
	return max(int(min(maxGarbageMessages, maxGarbageBytes/size))/4*3, 1)
}

// deleteBatchSize returns how many of so many finished messages to delete in one removal. A [World] works harder on a larger one, so the
// deletes speed up until they match the rate at which jobs are finished.
func deleteBatchSize(finished, bound int) int {
	return min(max(finished/max(bound/maxDeleteBatch, 1), minDeleteBatch), maxDeleteBatch)
}

// collectGarbage removes finished messages from the stream, twice a second.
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

// ageQueryInterval is the time between two questions about the ages of messages.
const ageQueryInterval = 5 * time.Second

// queryMessageAges finds out which messages of earlier terms are older than the dedup window. Without that, finished jobs with ids would stay for
// ever while leaders change more often than the window. Only the server's clock is compared with the stored times.
func (l *leader) queryMessageAges() {
	now := l.w.Now()
	if !l.q.NeedsAges(now) || now.Sub(l.agesQueriedAt) < ageQueryInterval || l.ends.Now.IsZero() {
		return
	}
	l.agesQueriedAt = now
	window, seen := l.q.Definition().DedupWindow, l.q.State().Seen
	began := l.ends.Now.Add(-window) // the last look was a moment ago, which can only keep a message longer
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

// startCleanup chooses finished messages, writes their removal into the journal, and then removes them. all is for a stream at its limit.
func (l *leader) startCleanup(all bool) {
	if l.cleaning || l.listing {
		l.cleanAgain = l.cleanAgain || all
		return
	}
	if len(l.afterCleanup) == 0 && l.isHeldForBackup() { // a publisher that waits for room goes before a backup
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

// isHeldForBackup reports whether removals are put off, so that a backup can read every message. A full store cannot wait for that.
func (l *leader) isHeldForBackup() bool {
	return l.m.o.BackupHold != nil && !l.log.StoreFull() && l.m.o.BackupHold()
}

// executeCleanup carries out a removal that the journal has, until it is done.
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

// finishCleanup lets publishers try again that were refused.
func (l *leader) finishCleanup() {
	waiting := l.afterCleanup
	l.afterCleanup = nil
	for _, f := range waiting {
		f()
	}
	l.freeCapacity()
}

// isNearLimit reports whether the stream is near a limit, or the store is full: then everything that is finished goes at once.
func (l *leader) isNearLimit() bool {
	if l.log.StoreFull() {
		return true
	}
	limits := &l.q.Definition().Limits
	near := func(have uint64, most int64) bool { return most > 0 && have > uint64(most)/10*9 }
	return near(uint64(l.q.Size()), limits.MaxMessages) || near(l.ends.Bytes, limits.MaxBytes)
}
