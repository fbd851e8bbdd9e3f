package idkeeper

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// cleanupInterval is the least time between two rounds of forgetting withdrawn ids.
const cleanupInterval = time.Minute

// Keeper keeps the ids of a queue for one term of its leader.
type Keeper struct {
	*Index
	commit func(then func()) // see [leader.Term]

	sweeps   sweeps
	unmarked []api.Job // see JobEnded

	cleanedAt      time.Time
	knownAtCleanup uint64 // the queue's newest sequence then
}

// New returns the keeper of a queue that a leader has recovered, and resumes the sweeps of the previous leader. commit writes the queue's
// decisions into the journal, and calls then when they are confirmed. The keeper ends with the term.
func New(p Parts, term *follow.Term, q *queue.Queue, commit func(then func())) *Keeper {
	k := &Keeper{Index: newIndex(p, term, q), commit: commit, cleanedAt: time.Now()}
	k.resumeSweeps()
	return k
}

// Stored takes the notice of a new message in the queue.
func (k *Keeper) Stored(m *queue.Message) { k.recordStored(m) }

// Decided follows an operation of the queue.
func (k *Keeper) Decided(op *journal.Op) {
	switch op.Kind {
	case journal.Done:
		k.recordFinished(op.Seq, op.Why)
	case journal.Replace:
		k.enqueueSweep(op.Line, op.Newest)
	}
}

// Interrupted says that the server may have lost writes. It drops the indexes whose newest message is often removed, and then cannot
// vouch for the others. The queue's own stream needs none of this, because the term ends when that has lost its end.
func (k *Keeper) Interrupted() {
	k.delayed.Reset()
	k.dead.Reset()
}

// Upkeep is to be called about once a second. It tidies the index, and forgets the withdrawn ids that JetStream no longer suppresses.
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

// CancelDelayed cancels delayed jobs whose reading began at a time, and frees their ids. It returns how many it has cancelled, and the
// sequences of those that have entered the queue meanwhile. It runs off the loop.
//
// The leader remembers a job that has left for [delayed.Memory]. A decision on an older read could end a job twice, so the query has to
// start again then.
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

// decideAndCommit calls f on the loop, and waits until what it has decided is carried out.
func (k *Keeper) decideAndCommit(f func(now time.Time)) error {
	return k.term.Await(func(done func()) {
		f(time.Now())
		k.commit(done)
	})
}
