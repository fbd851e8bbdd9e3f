package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// cleaner removes finished messages from the stream, afterwards and together.
type cleaner struct {
	cleaning  bool
	again     bool      // as soon as the present removal is over
	askedAges time.Time // see askAges
	scrubbed  time.Time // when the journal was last told to
	waiting   []func()  // publishers that were refused for want of room
}

const (
	// mostLitter and mostLitterBytes are how many finished messages may lie among unfinished ones, and how much room they may take.
	mostLitter      = 1_000_000
	mostLitterBytes = 1 << 30
	// One removal deletes at most so many single ones: the first number while there are few, the second one at the bound.
	leastBatch = 256
	mostBatch  = 4096
)

// litterBound returns from how many finished messages on the cleaner does all that it can. That leaves a quarter of the bound for what
// is finished meanwhile.
func litterBound(ends Ends) int {
	size := max(ends.Bytes/max(ends.Messages, 1), 1)
	return max(int(min(mostLitter, mostLitterBytes/size))/4*3, 1)
}

// batchFor returns how many of so many finished messages to delete in one removal. A [World] works harder on a larger one, so the
// deletes speed up until they match the rate at which jobs are finished.
func batchFor(finished, bound int) int {
	return min(max(finished/max(bound/mostBatch, 1), leastBatch), mostBatch)
}

// tidy removes finished messages from the stream, twice a second.
func (l *leader) tidy() {
	if l.stopped() {
		l.share.Update(l.m.o.ReadAhead, false)
		return
	}
	l.w.After(l.m.o.Beat/2, l.tidy)
	l.q.NoteBegins(l.m.o.Litter)
	l.q.Audit()
	l.sweepStream(l.q.BlocksASubject())
	l.removeDelayed() // a backup's hold may have ended
	l.askAges()
	l.scrub()
	l.commit(nil)
	l.pump()
}

// agesEvery is the time between two questions about the ages of messages.
const agesEvery = 5 * time.Second

// askAges finds out which messages of earlier terms are older than the dedup window. Without that, finished jobs with ids would stay for
// ever while leaders change more often than the window. Only the server's clock is compared with the stored times.
func (l *leader) askAges() {
	now := l.w.Now()
	if !l.q.NeedsAges(now) || now.Sub(l.askedAges) < agesEvery || l.ends.Now.IsZero() {
		return
	}
	l.askedAges = now
	window, seen := l.q.Definition().DedupWindow, l.q.State().Seen
	began := l.ends.Now.Add(-window) // the last look was a moment ago, which can only keep a message longer
	if !seen.At.After(began) {
		l.q.NoteAge(journal.Mark{Seq: seen.Seq, At: now.Add(-window)})
		return
	}
	l.w.Since(began, func(first journal.Mark, err error) {
		if err == nil && first.Seq > 0 && !l.stopped() { // "no such message" may be a read error, so it proves nothing
			l.q.NoteAge(journal.Mark{Seq: min(first.Seq-1, seen.Seq), At: now.Add(-window)})
		}
	})
}

// sweepStream chooses finished messages, writes their removal into the journal, and then removes them. all is for a stream at its limit.
func (l *leader) sweepStream(all bool) {
	if l.cleaning || l.listing {
		l.again = l.again || all
		return
	}
	if len(l.waiting) == 0 && l.heldForBackup() { // a publisher that waits for room goes before a backup
		l.cleaned()
		return
	}
	all, l.again = all || l.again, false
	litter := queue.Litter{Some: l.m.o.Litter, Most: litterBound(l.ends), NoPurges: !l.mayPurge()}
	batch := min(batchFor(l.q.State().Remains.Len(), litter.Most), litter.Some, journal.SeqsIn(l.log.OpBytes()))
	op, more := l.q.Clean(l.w.Now(), all || l.tight(), litter, batch)
	if op.Kind != journal.Clean {
		l.cleaned()
		return
	}
	l.cleaning = true
	l.commit(func() {
		l.clean(op, func() {
			l.cleaning = false
			if l.again || more {
				l.sweepStream(false)
				return
			}
			l.cleaned()
		})
	})
}

// heldForBackup reports whether removals are put off, so that a backup can read every message. A full store cannot wait for that.
func (l *leader) heldForBackup() bool {
	return l.m.o.BackupHold != nil && !l.log.StoreFull() && l.m.o.BackupHold()
}

// clean carries out a removal that the journal has, until it is done.
func (l *leader) clean(op journal.Op, then func()) {
	if op.Kind != journal.Clean {
		then()
		return
	}
	l.w.Remove(op, func(err error) {
		switch {
		case l.stopped():
		case err != nil:
			l.w.After(l.m.pause(), l.unless(func() { l.clean(op, then) }))
		default:
			then()
		}
	})
}

// cleaned lets publishers try again that were refused.
func (l *leader) cleaned() {
	waiting := l.waiting
	l.waiting = nil
	for _, f := range waiting {
		f()
	}
	l.makeRoom()
}

// tight reports whether the stream is near a limit, or the store is full: then everything that is finished goes at once.
func (l *leader) tight() bool {
	if l.log.StoreFull() {
		return true
	}
	limits := &l.q.Definition().Limits
	near := func(have uint64, most int64) bool { return most > 0 && have > uint64(most)/10*9 }
	return near(uint64(l.q.Size()), limits.MaxMessages) || near(l.ends.Bytes, limits.MaxBytes)
}
