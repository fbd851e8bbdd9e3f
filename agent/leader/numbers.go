package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/queue"
)

// A request for counts waits for outstanding notices of new messages. It checks up to noticeTries times, noticePause
// apart.
const (
	noticeTries = 50
	noticePause = 5 * time.Millisecond
)

// handleNumbers replies with the queue's statistics, including those of up to keys tenants. The counts come from the
// leader's memory.
func (l *leader) handleNumbers(keys int, reply func(*Answer)) {
	l.whenCounted(reply, func(ends Ends) {
		n := l.q.Numbers(l.w.Now(), keys)
		n.Bytes, n.Lost = ends.Bytes, l.q.State().Losses().Recent(l.w.Now())
		l.addAges(n, func() { reply(l.stampAnswer(Answer{Numbers: n})) })
	})
}

// whenCounted fetches the stream's bounds, and calls then once the queue's counts include every publish that was
// confirmed before. The wait is bounded; see awaitCounts.
func (l *leader) whenCounted(reply func(*Answer), then func(Ends)) {
	l.w.Look(func(ends Ends, err error) {
		// A replica's bounds are good enough for statistics, because no decision depends on them. After any other
		// error, the requester times out and retries.
		if err == nil || errors.Is(err, ErrReplica) {
			l.awaitCounts(ends, noticeTries, reply, then)
		}
	})
}

// awaitCounts calls then once the leader knows all messages up to ends.Last, or after tries more checks. If the queue
// has no listing by then, it replies Wait instead.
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

// addAges fills in the times at which the oldest waiting jobs in n were stored, and calls then. It reads the jobs that
// are not in memory. If a read fails, that time stays unknown.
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
