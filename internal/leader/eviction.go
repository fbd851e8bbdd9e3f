package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
)

// Room is a publisher's request for free capacity, after the queue has refused its message because of a limit.
type Room struct {
	queue.Newcomer
	Evict bool `json:"evict,omitempty"` // the leader may evict waiting jobs
}

// Refusal says why the leader has refused a request, such as one to free capacity for a message.
type Refusal string

// Full means that eviction is not allowed, or that no job is waiting. LowerThanAll means that all waiting jobs have a
// higher priority than the new one.
const (
	Full         Refusal = "full"
	LowerThanAll Refusal = "lower_than_all"
)

// roomAnswer returns the answer to a [Room] request. why is "" if capacity may have been freed.
func (l *leader) roomAnswer(why Refusal) *Answer {
	return l.stampAnswer(Answer{Refused: why, WholeRing: storage.HoldsWholeRing(l.q.Definition())})
}

// evictor holds the leader's state for freeing capacity for publishers whose messages exceeded a queue limit.
type evictor struct {
	capacityRequests []*capacityRequest
	evicting         bool
}

// capacityRequest is a [Room] request that has not been answered yet.
type capacityRequest struct {
	Room
	reply func(*Answer)
	last  uint64 // the stream's last sequence at the first call of isCaughtUpFor; 0 if not fetched
	busy  bool   // a stream request or a timer is pending
}

// freeCapacity serves the pending requests for capacity, in order. It removes finished messages if there are any.
// Otherwise it evicts waiting jobs if the request allows that, or refuses the request.
func (l *leader) freeCapacity() {
	for len(l.capacityRequests) > 0 && !l.cleaning && !l.evicting && !l.listing {
		// A tenant at its share has just had a cleanup, and other tenants' finished jobs would keep its request from ending.
		if l.q.State().Remains.Len() > 0 && !l.capacityRequests[0].SameKey {
			requests := l.capacityRequests
			l.capacityRequests = nil
			for _, r := range requests {
				l.afterCleanup = append(l.afterCleanup, func() { r.reply(l.roomAnswer("")) })
			}
			l.startCleanup(true)
			return
		}
		r := l.capacityRequests[0]
		refused := func(why Refusal) {
			l.capacityRequests = l.capacityRequests[1:]
			r.reply(l.roomAnswer(why))
		}
		fromLargest := l.q.EvictsFromLargest(r.Newcomer)
		if reclaims := r.Reclaims && fromLargest && storage.HoldsWholeRing(l.q.Definition()); !r.Evict && !reclaims {
			refused(Full)
			continue
		}
		if fromLargest && !l.isCaughtUpFor(r) { // the jobs that have filled the queue may still be unread
			return
		}
		victims, verdict := l.q.Evictable(l.w.Now(), r.Newcomer)
		switch verdict {
		case queue.Freed: // the next iteration removes the finished message
		case queue.Unread:
			l.prefetch()
			return
		case queue.Ranked, queue.AllInHand:
			if !l.isCaughtUpFor(r) {
				return
			}
			refused(map[queue.Verdict]Refusal{queue.Ranked: LowerThanAll, queue.AllInHand: Full}[verdict])
		default:
			l.capacityRequests = l.capacityRequests[1:]
			l.evict(victims, r.reply)
		}
	}
}

// isCaughtUpFor reports whether the leader knows every message that was in the stream at its first call for r. An unknown
// message might be evictable, or make its tenant the largest. If the result is false, leader.freeCapacity is scheduled to
// run again.
func (l *leader) isCaughtUpFor(r *capacityRequest) bool {
	if r.last > 0 && l.q.Known() >= r.last {
		return true
	}
	if r.busy { // this runs after every event, and only one retry loop may exist
		return false
	}
	r.busy = true
	again := l.unlessStopped(func() {
		r.busy = false
		l.freeCapacity()
	})
	if r.last > 0 {
		l.w.After(time.Millisecond, again)
		return false
	}
	l.w.Look(func(ends Ends, err error) {
		if err != nil {
			l.w.After(l.m.retryDelay(), again)
			return
		}
		r.last = max(ends.Last, 1)
		l.w.After(time.Millisecond, again)
	})
	return false
}

// evict ends the given waiting jobs to free capacity. They become dead letters if the queue is configured to keep
// evicted jobs. evict replies once the jobs are removed from the stream.
func (l *leader) evict(victims []*queue.Message, reply func(*Answer)) {
	l.evicting = true
	dead := l.q.Definition().DeadLetters
	seqs := make([]uint64, len(victims))
	for i, m := range victims {
		if seqs[i] = m.Seq; dead.Enabled && dead.Evicted {
			l.q.DeadLetter(m, journal.Evicted)
		} else {
			l.q.Remove(m, journal.Evicted)
		}
	}
	l.commit(nil)
	l.whenFinished(&finishWaiter{seqs: seqs, then: func() {
		l.evicting = false
		l.afterCleanup = append(l.afterCleanup, func() { reply(l.roomAnswer("")) })
		l.startCleanup(true)
	}})
}
