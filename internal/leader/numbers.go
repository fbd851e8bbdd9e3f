package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// A request for counts waits for outstanding notices of new messages. It checks up to noticeTries times, noticePause
// apart.
const (
	noticeTries = 50
	noticePause = 5 * time.Millisecond
)

// handleNumbers replies with the queue's statistics, which it takes from the leader's memory. The keys argument caps
// the number of tenants that the reply lists.
func (l *leader) handleNumbers(keys int, reply func(*Answer)) {
	l.whenCounted(reply, func(ends Ends) {
		n := l.q.Numbers(l.w.Now(), keys)
		n.Bytes, n.Lost = ends.Bytes, l.q.State().Losses().Recent(l.w.Now())
		n.MemoryNeeded = l.memoryNeeded()
		if counter, ok := l.m.w.(interface{ DroppedDeadLetters() uint64 }); ok {
			n.DeadDropped = counter.DroppedDeadLetters()
		}
		n.FailedWaiting = l.failedWaiting()
		l.addAges(n, func() { reply(l.stampAnswer(Answer{Numbers: n, AtShare: l.q.AtShare(), Requires: l.log.Required()})) })
	})
}

// whenCounted waits until the queue's counts include every publish that was confirmed before this call. It then passes
// the stream's bounds to the "then" callback. The wait is limited, and can end with a [Wait] reply instead; see
// awaitCounts.
func (l *leader) whenCounted(reply func(*Answer), then func(Ends)) {
	l.w.Look(func(ends Ends, err error) {
		// A replica's bounds are good enough for statistics, because no decision depends on them. After any other
		// error, the requester times out and retries.
		if err == nil || errors.Is(err, ErrReplica) {
			l.awaitCounts(ends, noticeTries, reply, then)
		}
	})
}

// awaitCounts waits until the leader knows of all messages up to ends.Last, and then calls the "then" callback. The
// "tries" argument limits how many more times it checks before it goes ahead anyway. If the queue has no valid message
// counts at that point, awaitCounts replies with the state [Wait] instead.
func (l *leader) awaitCounts(ends Ends, tries int, reply func(*Answer), then func(Ends)) {
	switch {
	case l.isStopped():
	case tries > 0 && (l.q.Known() < ends.Last || l.listing):
		l.w.After(noticePause, func() { l.awaitCounts(ends, tries-1, reply, then) })
	case !l.q.HasListing():
		reply(l.stampAnswer(Answer{State: Wait}))
	default:
		then(ends)
	}
}

// addAges completes the queue's statistics with the times at which the oldest waiting jobs were stored, and then calls
// the callback. Jobs that are not in memory are read from the stream. If a read fails, that job's time is left unset.
func (l *leader) addAges(n *queue.Numbers, then func()) {
	open := 1
	done := func() {
		if open--; open == 0 {
			then()
		}
	}
	find := func(into *time.Time, at time.Time, r queue.Read, known bool) {
		if *into = at; known {
			return
		}
		open++
		l.w.Read(r, func(m []*queue.Message, _ bool, _ error) {
			if len(m) > 0 {
				*into = m[0].Stored
			}
			done()
		})
	}
	runnable := 0
	for i := range n.Levels {
		level := &n.Levels[i]
		runnable += level.Runnable
		at, r, known := l.q.Oldest(i)
		find(&level.Oldest, at, r, known || level.Waiting == 0)
	}
	if runnable > 0 {
		at, r, known := l.q.OldestRunnable()
		find(&n.OldestRunnable, at, r, known)
	}
	done()
}
