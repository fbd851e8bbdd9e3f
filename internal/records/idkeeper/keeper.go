package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// cleanupInterval is the minimum time between two cleanups of withdrawn ids. The queue's dedup window is added to it.
const cleanupInterval = time.Minute

// Keeper manages the job ids of one queue, for as long as this agent leads the queue. It finds the jobs that a newer
// job with the same id replaces, reserves ids for publishers, and frees the ids of cancelled jobs.
type Keeper struct {
	*Index
	commit func(then func()) // see [leader.Term]

	sweeps   sweeps
	unmarked []api.Job // ended jobs whose markers WriteMarks has yet to write

	cleanedAt      time.Time
	knownAtCleanup uint64 // the queue's newest sequence at cleanedAt
}

// New returns the keeper for a queue whose state a new leader has recovered. It resumes any searches for replaced jobs
// that the previous leader left unfinished. The keeper stops when the leader's term ends.
//
// The commit function must write the queue's decisions to the journal, and call its callback once the write is
// confirmed.
func New(p Dependencies, term *follow.Term, q *queue.Queue, commit func(then func())) *Keeper {
	k := &Keeper{Index: newIndex(p, term, q), commit: commit, cleanedAt: time.Now()}
	k.resumeSweeps()
	return k
}

// Stored tells the keeper that a new message was stored in the queue.
func (k *Keeper) Stored(m *queue.Message) { k.recordStored(m) }

// Decided tells the keeper of an operation that the queue has added to the journal. If the operation finishes a job,
// the keeper updates its index. If it records a job with the replace option, the keeper starts to search for the older
// jobs with that id.
func (k *Keeper) Decided(op *journal.Op) {
	switch op.Kind {
	case journal.Done:
		k.recordFinished(op.Seq, op.Why)
	case journal.Replace:
		k.enqueueSweep(op.Line, op.Newest)
	}
}

// Interrupted tells the keeper that the NATS server might have lost writes. It resets the indexes of the delayed jobs
// and of the dead letters.
//
// An index normally detects lost writes by checking that the stream still has the newest indexed message. That check is
// unreliable in these two streams, because the message has often been removed anyway. The index of the queue's own
// stream needs no reset, because the leader's term ends if that stream loses its newest messages.
func (k *Keeper) Interrupted() {
	k.delayed.Reset()
	k.dead.Reset()
}

// Upkeep removes unneeded rows from the index. It also forgets which ids were freed by cancellations and similar
// removals, once JetStream no longer treats those ids as duplicates. Call it about once a second.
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

// CancelDelayed cancels delayed jobs and frees their ids. It returns how many jobs it cancelled, and the sequences of
// the jobs that have entered the queue in the meantime. It runs outside the event loop.
//
// The time argument is when the caller started to read the jobs from their stream. After a delayed job has ended or
// entered the queue, the leader remembers that only briefly. If the read is outdated, cancelling could end a job twice.
// So CancelDelayed then changes nothing, and returns [follow.ErrAskAgain] to make the query start again.
func (k *Keeper) CancelDelayed(jobs []queue.DelayedJob, began time.Time) (cancelled int, entered []uint64, err error) {
	var ended int
	var seqs []uint64
	err = k.decideOnDelayed(began, func(now time.Time) {
		for i := range jobs {
			job := &jobs[i]
			k.q.JudgeDelayed(now, job)
			if k.q.IDs(now).EndDelayed(&job.Job, journal.Cancelled) {
				ended++
			} else if seq := k.q.Delayed(now).Get(job.Handle).Seq; seq > 0 {
				seqs = append(seqs, seq)
			}
		}
	})
	if err != nil {
		return 0, nil, err
	}
	return ended, seqs, nil
}

// decideOnDelayed is decideAndCommit for decisions about delayed jobs whose read began at the given time. If that read
// is outdated, it skips f and returns [follow.ErrAskAgain].
func (k *Keeper) decideOnDelayed(read time.Time, f func(now time.Time)) error {
	var outdated bool
	err := k.decideAndCommit(func(now time.Time) {
		if outdated = k.q.Delayed(now).Outdates(read); !outdated {
			f(now)
		}
	})
	if err == nil && outdated {
		return follow.ErrAskAgain
	}
	return err
}

// decideAndCommit runs f on the event loop, and waits until the decisions that f made are committed to the journal.
func (k *Keeper) decideAndCommit(f func(now time.Time)) error {
	return k.term.Await(func(done func()) {
		f(time.Now())
		k.commit(done)
	})
}
