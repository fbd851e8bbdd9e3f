package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// cleanupInterval is the minimum time between two cleanups of withdrawn ids. The queue's dedup window is added to it.
const cleanupInterval = time.Minute

// Keeper replaces, reserves and frees the job ids of one queue, during one term of the queue's leader.
type Keeper struct {
	*Index
	commit func(then func()) // see [leader.Term]

	sweeps   sweeps
	unmarked []api.Job // ended jobs whose markers WriteMarks has yet to write

	cleanedAt      time.Time
	knownAtCleanup uint64 // the queue's newest sequence at cleanedAt
}

// New returns the keeper for a queue that a leader has recovered, and resumes the previous leader's unfinished
// replacements. commit must write the queue's decisions to the journal, and call then once the write is confirmed. The
// keeper stops when the term ends.
func New(p Dependencies, term *follow.Term, q *queue.Queue, commit func(then func())) *Keeper {
	k := &Keeper{Index: newIndex(p, term, q), commit: commit, cleanedAt: time.Now()}
	k.resumeSweeps()
	return k
}

// Stored tells the keeper that a new message was stored in the queue.
func (k *Keeper) Stored(m *queue.Message) { k.recordStored(m) }

// Decided updates the keeper for an operation that the queue has decided. It records a finished job in the index, or
// starts the search for the jobs that a new version replaces.
func (k *Keeper) Decided(op *journal.Op) {
	switch op.Kind {
	case journal.Done:
		k.recordFinished(op.Seq, op.Why)
	case journal.Replace:
		k.enqueueSweep(op.Line, op.Newest)
	}
}

// Interrupted tells the keeper that the NATS server may have lost writes. It resets the indexes of the delayed jobs and
// dead letters. An index detects lost writes by checking its newest message, but in these streams that message has
// often been removed. The queue's own index needs no reset, because the term ends if the queue's stream loses its
// newest messages.
func (k *Keeper) Interrupted() {
	k.delayed.Reset()
	k.dead.Reset()
}

// Upkeep removes unneeded rows from the index, and forgets withdrawn ids once JetStream no longer treats them as
// duplicates. Call it about once a second.
func (k *Keeper) Upkeep(now time.Time) {
	k.collectGarbage(now)
	age := k.q.Definition().DedupWindow + cleanupInterval
	if now.Sub(k.cleanedAt) < age {
		return
	}
	k.q.IDs(now).ForgetWithdrawn(k.knownAtCleanup)
	k.cleanedAt, k.knownAtCleanup = now, k.q.Known()
	k.forgetMarks(now.Add(-age))
}

// CancelDelayed cancels delayed jobs and frees their ids. began is when the caller started to read the jobs. It returns
// how many jobs it cancelled, and the sequences of the jobs that have entered the queue in the meantime. It runs
// outside the event loop.
//
// The leader remembers only for [delayed.Memory] that a delayed job has ended or entered the queue. If began is longer
// ago than that, cancelling could end a job twice. CancelDelayed then changes nothing, and returns [follow.ErrAskAgain]
// so that the query starts again.
func (k *Keeper) CancelDelayed(jobs []queue.DelayedJob, began time.Time) (cancelled int, entered []uint64, err error) {
	var ended int
	var seqs []uint64
	var outdated bool
	err = k.decideAndCommit(func(now time.Time) {
		outdated = now.Sub(began) >= delayed.Memory
		for i := 0; i < len(jobs) && !outdated; i++ {
			job := &jobs[i]
			k.q.JudgeDelayed(now, job)
			if k.q.IDs(now).EndDelayed(&job.Job, journal.Cancelled) {
				ended++
			} else if seq := k.q.Delayed(now).Get(job.Handle).Seq; seq > 0 {
				seqs = append(seqs, seq)
			}
		}
	})
	switch {
	case err != nil:
		return 0, nil, err
	case outdated:
		return 0, nil, follow.ErrAskAgain
	}
	return ended, seqs, nil
}

// decideAndCommit runs f on the event loop, and waits until the decisions that f made are committed to the journal.
func (k *Keeper) decideAndCommit(f func(now time.Time)) error {
	return k.term.Await(func(done func()) {
		f(time.Now())
		k.commit(done)
	})
}
