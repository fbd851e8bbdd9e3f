package leader

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// maxDeadLetterWrites limits how many dead letters are stored concurrently.
	maxDeadLetterWrites = 16
	// maxAwaitedDeadLetters is the backlog of dead letters above which the answer to a settlement no longer waits until
	// its dead letter is stored.
	maxAwaitedDeadLetters = 256
	// maxDeadLetterBackoff caps the delay before a failed write of a dead letter is retried.
	maxDeadLetterBackoff = 10 * time.Second
)

// deadLetters queues the jobs whose final failure is in the journal, but whose dead letter is not stored yet.
type deadLetters struct {
	waiting []uint64
	storing int
	backoff time.Duration // grows with each consecutive failure
	waiters []*finishWaiter
}

func (d *deadLetters) add(seqs ...uint64) { d.waiting = append(d.waiting, seqs...) }

func (d *deadLetters) isBacklogged() bool { return len(d.waiting) > maxAwaitedDeadLetters }

// next dequeues a job whose dead letter is to be stored, and reserves one of the limited slots for concurrent writes.
// The caller must release the slot with deadLetters.done. ok is false if no job waits or all slots are in use.
func (d *deadLetters) next() (seq uint64, ok bool) {
	if len(d.waiting) == 0 || d.storing == maxDeadLetterWrites {
		return 0, false
	}
	seq, d.waiting = d.waiting[0], d.waiting[1:]
	d.storing++
	return seq, true
}

// done releases the write slot that deadLetters.next reserved, given the result of the write. It returns the backoff
// before a retry, or 0 if the write succeeded.
func (d *deadLetters) done(err error) time.Duration {
	d.storing--
	d.backoff = min(d.backoff+time.Second, maxDeadLetterBackoff)
	if err == nil {
		d.backoff = 0
	}
	return d.backoff
}

// moveDeadLetters starts storing the dead letters of the jobs in l.dead, up to the limit on concurrent writes. A job is
// added to l.dead only after the journal has recorded its permanent failure, so no later leader delivers a job that has
// a dead letter.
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

// handleDeadLetterResult marks job seq as finished once its dead letter is stored. If the write failed, it notifies the
// requests that wait for that job, and schedules a retry.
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

// finishWaiter holds the callbacks of a request that waits until all jobs in seqs are finished.
type finishWaiter struct {
	seqs []uint64
	then func()
	// failed is called instead of then if a job's dead letter cannot be stored. If it is nil, the wait continues.
	failed func(error)
}

// whenFinished waits until the journal has recorded all of the waiter's jobs as finished, and then calls the waiter's
// callback. It does not block.
func (l *leader) whenFinished(g *finishWaiter) {
	// This runs after every dead letter, so drop the finished prefix instead of rescanning a long list.
	for len(g.seqs) > 0 && l.q.State().Finished.Has(g.seqs[0]) {
		g.seqs = g.seqs[1:]
	}
	if len(g.seqs) == 0 {
		l.commit(g.then)
		return
	}
	l.dead.waiters = append(l.dead.waiters, g)
}

// notifyFinishWaiters rechecks all requests that wait for jobs to finish, after an attempt to store a dead letter. If
// the attempt failed, pass the job's sequence and the error. If it succeeded, pass 0 and nil.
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
