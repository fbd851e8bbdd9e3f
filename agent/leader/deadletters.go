package leader

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// maxDeadLetterWrites bounds how many dead letters are being stored.
	maxDeadLetterWrites = 16
	// maxAwaitedDeadLetters is the backlog from which settlements no longer wait for their dead letters.
	maxAwaitedDeadLetters = 256
	// maxDeadLetterBackoff bounds the pause before a refused dead letter is tried again.
	maxDeadLetterBackoff = 10 * time.Second
)

// deadLetters is the line of messages that the journal has given up, and that are yet to be moved.
type deadLetters struct {
	waiting []uint64
	storing int
	backoff time.Duration // grows with each refusal in a row
	waiters []*finishWaiter
}

func (d *deadLetters) add(seqs ...uint64) { d.waiting = append(d.waiting, seqs...) }

func (d *deadLetters) isBacklogged() bool { return len(d.waiting) > maxAwaitedDeadLetters }

// next returns a message to move, if there is a free slot. done frees it.
func (d *deadLetters) next() (seq uint64, ok bool) {
	if len(d.waiting) == 0 || d.storing == maxDeadLetterWrites {
		return 0, false
	}
	seq, d.waiting = d.waiting[0], d.waiting[1:]
	d.storing++
	return seq, true
}

// done ends a move, and returns the pause before a failed one is repeated.
func (d *deadLetters) done(err error) time.Duration {
	d.storing--
	d.backoff = min(d.backoff+time.Second, maxDeadLetterBackoff)
	if err == nil {
		d.backoff = 0
	}
	return d.backoff
}

// moveDeadLetters stores the dead letters of messages that were given up, now that the journal says so, and then finishes them.
func (l *leader) moveDeadLetters() {
	for l.isReady() {
		seq, ok := l.dead.next()
		if !ok {
			return
		}
		given := l.q.State().Back[seq]
		if given.Final == "" {
			l.dead.done(nil)
			continue
		}
		done := func(err error) { l.handleDeadLetterResult(seq, err) }
		l.readOne(seq, func(m *queue.Message) {
			if m == nil {
				done(nil)
				return
			}
			l.w.DeadLetter(m, given, done)
		})
	}
}

func (l *leader) handleDeadLetterResult(seq uint64, err error) {
	if l.isStopped() {
		return
	}
	pause := l.dead.done(err)
	l.recordResult(storingDeadLetters, err)
	if err != nil {
		l.m.log.Warn("a failed job cannot be moved to the dead letters yet", "seq", seq, "error", err)
		l.notifyFinishWaiters(seq, err)
		l.w.After(pause+l.m.minRetryDelay(), func() {
			l.dead.add(seq)
			l.moveDeadLetters()
		})
		return
	}
	l.q.DeadLettered(seq)
	l.notifyFinishWaiters(0, nil)
	l.commit(nil)
	l.makeProgress()
	l.moveDeadLetters()
}

// finishWaiter waits until messages are finished.
type finishWaiter struct {
	seqs   []uint64
	then   func()
	failed func(error) // one of them cannot be moved to the dead letters for now; nil: it waits on
}

// whenFinished calls then when the journal says that all of these messages are finished.
func (l *leader) whenFinished(g *finishWaiter) {
	for len(g.seqs) > 0 && l.q.State().Finished.Has(g.seqs[0]) { // it is called for each one of perhaps very many
		g.seqs = g.seqs[1:]
	}
	if len(g.seqs) == 0 {
		l.commit(g.then)
		return
	}
	l.dead.waiters = append(l.dead.waiters, g)
}

// notifyFinishWaiters checks again the newcomers that wait until finished messages are gone. failed is a message that could not be moved, and why
// is the reason; 0 is none.
func (l *leader) notifyFinishWaiters(failed uint64, why error) {
	waiters := l.dead.waiters
	l.dead.waiters = nil
	for _, g := range waiters {
		if g.failed != nil && slices.Contains(g.seqs, failed) {
			g.failed(why)
			continue
		}
		l.whenFinished(g)
	}
}
