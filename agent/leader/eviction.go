package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// Room asks for room in a queue that has refused a message.
type Room struct {
	queue.Newcomer
	Evict bool `json:"evict,omitempty"` // waiting messages may have to go
}

// Refusal says why there can be no room.
type Refusal string

// The reasons of a refusal.
const (
	Full         Refusal = "full"
	LowerThanAll Refusal = "lower_than_all"
)

// evictor makes room for publishers that a limit has refused.
type evictor struct {
	capacityRequests []*capacityRequest
	evicting         bool
}

// capacityRequest is a newcomer that waits for room.
type capacityRequest struct {
	Room
	reply func(*Answer)
	last  uint64 // the end of the stream when there seemed to be no victim; 0: not looked at
	busy  bool   // a look or a pause is under way
}

// freeCapacity removes finished messages or, if there are none, evicts waiting ones.
func (l *leader) freeCapacity() {
	for len(l.capacityRequests) > 0 && !l.cleaning && !l.evicting && !l.listing {
		if l.q.State().Remains.Len() > 0 {
			requests := l.capacityRequests
			l.capacityRequests = nil
			for _, r := range requests {
				l.afterCleanup = append(l.afterCleanup, func() { r.reply(l.stampAnswer(Answer{})) })
			}
			l.startCleanup(true)
			return
		}
		r := l.capacityRequests[0]
		refused := func(why Refusal) {
			l.capacityRequests = l.capacityRequests[1:]
			r.reply(l.stampAnswer(Answer{Refused: why}))
		}
		if !r.Evict {
			refused(Full)
			continue
		}
		victims, verdict := l.q.Evictable(l.w.Now(), r.Newcomer)
		switch verdict {
		case queue.Freed: // the next round removes it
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

// isCaughtUpFor reports whether the leader has heard of all messages that were stored when it looked for a victim, and found none. If not, it
// looks again.
func (l *leader) isCaughtUpFor(r *capacityRequest) bool {
	if r.last > 0 && l.q.Known() >= r.last {
		return true
	}
	if r.busy { // every event comes here, and must not start a loop of its own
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

// evict finishes waiting messages, and removes them from the stream.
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
		l.afterCleanup = append(l.afterCleanup, func() { reply(l.stampAnswer(Answer{})) })
		l.startCleanup(true)
	}})
}
