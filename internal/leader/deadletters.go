package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// maxDeadLetterWrites limits how many dead letters are stored concurrently.
	maxDeadLetterWrites = 16
	// maxAwaitedDeadLetters is the backlog of dead letters above which the answer to a settlement no longer waits until
	// its dead letter is stored.
	maxAwaitedDeadLetters = 256
	// deadLetterProbes is how many failed writes are retried in each heartbeat interval, and after each write that succeeds.
	// So many dead letters wait at little cost, and all of them move soon once there is room.
	deadLetterProbes = 2
)

// deadLetters queues the jobs whose final failure is in the journal, but whose dead letter is not stored yet.
type deadLetters struct {
	waiting []uint64
	storing int
	waiters []*finishWaiter
	// failed has the jobs whose write has failed, by tenant. The tenants take turns, in the order of turns.
	failed map[string][]uint64
	turns  []string
	aside  int    // the number of jobs in failed
	urgent uint64 // the job whose next write may use the reserve, or 0; see [FailedQuery.MakeRoom]
	// lackedRoom is true from a write that has found no room until no job is set aside after a write that succeeds.
	lackedRoom bool
	// agedAt is when failed was last searched for jobs that a ring may drop.
	agedAt time.Time
}

func (d *deadLetters) add(seqs ...uint64) { d.waiting = append(d.waiting, seqs...) }

func (d *deadLetters) isBacklogged() bool { return len(d.waiting) > maxAwaitedDeadLetters }

// next dequeues a job whose dead letter is to be stored, and reserves one of the limited slots for concurrent writes.
// The caller must release the slot by decrementing storing. ok is false if no job waits or all slots are in use.
func (d *deadLetters) next() (seq uint64, ok bool) {
	if len(d.waiting) == 0 || d.storing == maxDeadLetterWrites {
		return 0, false
	}
	seq, d.waiting = d.waiting[0], d.waiting[1:]
	d.storing++
	return seq, true
}

// setAside keeps a job whose write has failed for a later retry.
func (d *deadLetters) setAside(key string, seq uint64) {
	if d.failed == nil {
		d.failed = map[string][]uint64{}
	}
	if _, hasTurn := d.failed[key]; !hasTurn {
		d.turns = append(d.turns, key)
	}
	d.failed[key] = append(d.failed[key], seq)
	d.aside++
}

// retryOf queues up to n of a tenant's failed writes again.
func (d *deadLetters) retryOf(key string, n int) {
	if seqs := d.failed[key]; len(seqs) > 0 {
		n = min(n, len(seqs))
		d.add(seqs[:n]...)
		d.failed[key] = seqs[n:]
		d.aside -= n
	}
}

// probe queues one failed write for each of the next few tenants.
func (d *deadLetters) probe() {
	for want := len(d.waiting) + deadLetterProbes; len(d.waiting) < want && len(d.turns) > 0; {
		key := d.turns[0]
		d.turns = d.turns[1:]
		if d.retryOf(key, 1); len(d.failed[key]) > 0 {
			d.turns = append(d.turns, key)
		} else {
			delete(d.failed, key)
		}
	}
}

// retryDeadLetters finds out whether the dead letters that have failed can be stored now.
func (l *leader) retryDeadLetters() {
	l.retryAgedJobs()
	l.dead.probe()
	l.moveDeadLetters()
}

func lacksRoom(err error) bool {
	return errors.Is(err, ErrDeadLettersFull) || errors.Is(err, ErrDeadLetterShare) || errors.Is(err, ErrRingFull)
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
		given := l.q.TakeFailure(seq)
		if given.Final == "" {
			l.dead.storing--
			continue
		}
		urgent := l.dead.urgent == seq
		if urgent {
			l.dead.urgent = 0
		}
		done := func(err error) { l.handleDeadLetterResult(seq, err) }
		l.readOne(seq, func(m *queue.Message) {
			if m == nil {
				done(nil)
				return
			}
			l.w.DeadLetter(m, given, urgent, done)
		})
	}
}

// handleDeadLetterResult marks job seq as finished once its dead letter is stored. If the write failed, it notifies the
// requests that wait for that job, and keeps it for a retry.
func (l *leader) handleDeadLetterResult(seq uint64, err error) {
	if l.isStopped() {
		return
	}
	l.dead.storing--
	key := queue.AddressOf(l.q.Definition(), l.q.State().Back[seq].Line).Key
	if lacksRoom(err) && slices.ContainsFunc(l.dead.waiters, func(g *finishWaiter) bool { return g.erases != nil && *g.erases == key }) {
		err = nil // the erasure would delete the dead letter anyway
	}
	l.dead.lackedRoom = lacksRoom(err) || l.dead.lackedRoom && l.dead.aside > 0
	if !errors.Is(err, ErrDeadLetterShare) && !errors.Is(err, ErrRingFull) { // those are no problems of the whole queue
		if err != nil && l.failures[storingDeadLetters].why == "" {
			l.m.log.Warn("a failed job cannot be moved to the dead letters yet", "seq", seq, "error", err)
		}
		l.recordResult(storingDeadLetters, err)
	}
	if err != nil {
		l.dead.setAside(key, seq)
		l.notifyFinishWaiters(seq, err)
		l.moveDeadLetters()
		return
	}
	l.dead.retryOf(key, 1)
	l.dead.probe()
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
	erases *string // the tenant that the request erases, or nil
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
