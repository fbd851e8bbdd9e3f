package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// dispatcher matches takes with messages. A take waits only while it has nothing: it is answered as soon as it has one message,
// whatever else is still being read.
type dispatcher struct {
	takes       []*pendingTake // wait for a message to be read or heard of
	parked      []*pendingTake // found nothing, and wait for a new message
	waiters     waiters
	waking      bool // one was woken, and has not come yet
	dispatching bool
	timerAt     time.Time // when due looks next
}

// pendingTake is a take that is being served.
type pendingTake struct {
	Take
	incarnation    string
	local          bool
	maxPark        time.Duration // how long it may be parked
	parkedAt       time.Time     // zero if it never was
	noticeDeadline time.Time     // it waits for Take.After to be heard of
	deadline       time.Time     // it is answered then, also with nothing
	taken          []queue.Taken
	reply          func(*Answer)
	wake           func()
}

const (
	// topUpWait is how long a take waits for a read when its pull already has messages.
	topUpWait = 30 * time.Millisecond
	// wakeTimeout is how long a member that was woken has to come before the next one is.
	wakeTimeout = 50 * time.Millisecond
	// maxRemoteAnswerBytes bounds an answer to another agent, as does half of the server's max_payload. A larger message travels alone.
	maxRemoteAnswerBytes = 512 << 10
)

// noticeTimeout is how long a take waits for a message that the member knows of, and the leader does not yet. It must end before the
// take's deadline: the server may have lost that message, and the member goes on naming it until a take has been tried.
func (l *leader) noticeTimeout() time.Duration { return l.m.o.Patience / 20 }

func (l *leader) handleTake(r *Request, reply func(*Answer), work func()) {
	now := l.w.Now()
	l.markAlive(now, r)
	if l.q.Definition().SingleActiveConsumer && !l.q.Tenure(now, r.Take.Fence, r.Boot) {
		reply(l.stampAnswer(Answer{State: LeaseLost}))
		return
	}
	l.waking = false
	l.waiters.drop(r.Boot)
	t := &pendingTake{Take: *r.Take, incarnation: r.Boot, local: r.Near, maxPark: r.Park, deadline: now.Add(l.m.o.Patience / 4), reply: reply, wake: work}
	t.TopUp, t.Accepts = r.TopUp, min(t.Accepts, queue.AcceptsShared)
	if t.TopUp {
		t.deadline = now.Add(topUpWait)
		l.w.After(topUpWait, l.expireTakes)
	}
	if t.After > l.q.Known() {
		t.noticeDeadline = now.Add(l.noticeTimeout())
		l.w.After(l.noticeTimeout(), l.makeProgress)
	}
	l.takes = append(l.takes, t)
}

// stalledKinds says which kinds of takes have just found that their next job is not at hand. Others of that kind need not look: each look
// may work off a step of a flood, and a large fleet's would add up to a long one.
type stalledKinds [queue.AcceptsShared + 1]bool

// dispatch serves the takes that can be served. An answer to this agent can bring its next take at once; the loop picks that up.
func (l *leader) dispatch(now time.Time) {
	if l.dispatching {
		return
	}
	l.dispatching = true
	var waiting []*pendingTake
	var stuck stalledKinds
	for l.phase == serving && (len(l.takes) > 0 || len(waiting) == 0 && l.resumeParked(now)) {
		t := l.takes[0]
		l.takes[0], l.takes = nil, l.takes[1:]
		if !stuck[t.Accepts] && l.tryServe(t, now, &stuck) {
			stuck = stalledKinds{}
		} else {
			waiting = append(waiting, t)
		}
	}
	l.takes, l.dispatching = waiting, false
}

// resumeParked moves the oldest parked take back into line if there is work. It is not parked a second time.
func (l *leader) resumeParked(now time.Time) bool {
	if len(l.parked) == 0 || !l.q.HasWork(now) {
		return false
	}
	t := l.parked[0]
	l.parked[0], l.parked = nil, l.parked[1:]
	t.maxPark = 0
	l.takes = append(l.takes, t)
	return true
}

// tryServe answers or parks a take. It returns false if the take has to wait.
func (l *leader) tryServe(t *pendingTake, now time.Time, stuck *stalledKinds) bool {
	if t.After > l.q.Known() && now.Before(t.noticeDeadline) {
		return false // the member has stored something that is yet to be heard of
	}
	empty := l.fillTake(t, now)
	switch {
	case len(t.taken) > 0 || t.Max <= 0:
		l.commitTake(t, empty)
	case !empty:
		stuck[t.Accepts] = true
		return false // the next message is being read
	case t.Sure:
		l.awaitStreamEnd(t, now)
		return false
	case t.maxPark > 0:
		t.parkedAt, t.deadline = now, now.Add(t.maxPark)
		l.parked = append(l.parked, t)
	default:
		l.commitTake(t, empty)
	}
	return true
}

// fillTake gives a take the messages that are in memory, and reports whether the queue has nothing more for it.
func (l *leader) fillTake(t *pendingTake, now time.Time) (empty bool) {
	bytesLeft := math.MaxInt
	if !t.local {
		bytesLeft = min(maxRemoteAnswerBytes, l.w.MaxPayload()/2)
	}
	taker := queue.Taker{Delivery: t.delivery(), Fence: t.Fence, Accepts: t.Accepts}
	for len(t.taken) < t.Max && bytesLeft > 0 {
		got, ok := l.q.Next(now, &taker)
		if !ok {
			return !l.q.HasWorkFor(now, t.Accepts)
		}
		t.taken = append(t.taken, got)
		bytesLeft -= got.Size + len(got.Line) + len(got.Key)
		if got.Isolation != journal.Shared { // the only job of its take
			break
		}
	}
	return false
}

func (t *pendingTake) delivery() journal.Delivery {
	return journal.Delivery{Boot: t.incarnation, Take: t.No}
}

// awaitStreamEnd has a take wait until the leader has heard of all that the stream holds now.
func (l *leader) awaitStreamEnd(t *pendingTake, now time.Time) {
	t.Sure, t.After, t.noticeDeadline = false, math.MaxUint64, now.Add(l.noticeTimeout())
	l.w.Look(func(ends Ends, _ error) { // without an answer, what is known has to do
		t.After = ends.Last
		l.makeProgress()
	})
	l.w.After(l.noticeTimeout(), l.makeProgress)
}

// commitTake answers a take once the journal and the history have the starts of its jobs.
func (l *leader) commitTake(t *pendingTake, empty bool) {
	now := l.w.Now()
	a := Answer{Tight: l.q.Tight(), Advice: l.q.Advise(now, t.incarnation)}
	if empty {
		a.State, a.Modern = Dry, true
	}
	if !t.parkedAt.IsZero() && len(t.taken) > 0 {
		a.Parked = now.Sub(t.parkedAt)
		a.Undelivered = l.unlessStopped(func() { l.returnUndelivered(t) })
	}
	send := func() { l.answerTake(t, a) }
	if l.m.isDisabled(ruleWriteAhead) {
		l.awaitContent(t, send)
		return
	}
	deliver := func() { l.awaitContent(t, send) }
	if recorder, ok := l.tracker.(StartRecorder); ok && len(t.taken) > 0 {
		deliver = recorder.AfterStarts(deliver)
	}
	l.commit(deliver)
}

// answerTake answers a take. Its member is woken only afterwards, because older agents drop a wake-up that overtakes the answer.
func (l *leader) answerTake(t *pendingTake, a Answer) {
	a.Taken = t.taken
	t.reply(l.stampAnswer(a))
	if a.State == Dry {
		l.waiters.add(t.incarnation, t.Accepts, t.wake)
		l.wakeOne()
	}
}

// returnUndelivered returns the messages of an answer that reached nobody: the agent ended while its take was parked.
func (l *leader) returnUndelivered(t *pendingTake) {
	l.returnUnused(t, t.taken)
	l.waiters.drop(t.incarnation)
	l.makeProgress()
}

// returnUnused puts messages of a take back without counting an attempt.
func (l *leader) returnUnused(t *pendingTake, messages []queue.Taken) {
	for _, m := range messages {
		l.q.Settle(l.w.Now(), &queue.Settlement{Seq: m.Seq, Delivery: t.delivery(), Result: queue.Unused, Reason: "it did not arrive", By: t.incarnation})
	}
}

// extractTakes removes the takes that match from a list, and returns them.
func extractTakes(list *[]*pendingTake, match func(*pendingTake) bool) (found []*pendingTake) {
	*list = slices.DeleteFunc(*list, func(t *pendingTake) bool {
		if !match(t) {
			return false
		}
		found = append(found, t)
		return true
	})
	return found
}

// expireTakes answers overdue takes with nothing, so that a leader that reads through a flood is not taken for dead. A leader that can
// no longer read or write stays silent, and is replaced.
func (l *leader) expireTakes() {
	if l.phase != serving {
		return
	}
	now := l.w.Now()
	overdue := func(t *pendingTake) bool { return !now.Before(t.deadline) }
	for _, t := range extractTakes(&l.parked, overdue) {
		l.commitTake(t, true)
	}
	for _, t := range extractTakes(&l.takes, overdue) {
		if l.failures.duration(readingStream, now) > l.m.o.Patience {
			continue
		}
		if !t.TopUp {
			l.log.Force()
		}
		l.commitTake(t, false)
	}
}

// unpark answers the parked takes of a member whose apps no longer wait for them.
func (l *leader) unpark(incarnation string) {
	for _, t := range l.takes {
		if t.incarnation == incarnation {
			t.maxPark = 0
		}
	}
	for _, t := range extractTakes(&l.parked, func(t *pendingTake) bool { return t.incarnation == incarnation }) {
		l.commitTake(t, false)
	}
}

// dismissTakes sends all takes away to the next leader.
func (l *leader) dismissTakes() {
	all := slices.Concat(l.takes, l.parked)
	l.takes, l.parked = nil, nil
	for _, t := range all {
		t.reply(l.stampAnswer(Answer{State: Gone}))
	}
}

// wakeOne tells one member that there is work.
func (l *leader) wakeOne() {
	if l.phase != serving || l.listing || l.waking || l.dispatching || l.waiters.len() == 0 || len(l.takes) > 0 {
		return
	}
	now := l.w.Now()
	if !l.q.HasWork(now) {
		return
	}
	weakest := queue.AcceptsShared // that gets a job
	for weakest > queue.AcceptsAlone && !l.q.HasWorkFor(now, weakest) {
		weakest--
	}
	w := l.waiters.pop(weakest)
	if w == nil {
		return // the answers to their beats tell them
	}
	l.waking = true
	w.wake()
	l.w.After(wakeTimeout, func() {
		if l.waking {
			l.waking = false
			l.wakeOne()
		}
	})
}

// wakeAll has every waiting member ask again, and so find the next leader.
func (l *leader) wakeAll() {
	for w := l.waiters.pop(queue.AcceptsShared); w != nil; w = l.waiters.pop(queue.AcceptsShared) {
		w.wake()
	}
}

// armTimer arms a timer for messages that wait to be tried again, or for a rate.
func (l *leader) armTimer(now time.Time) {
	next := l.q.Due(now)
	if next.IsZero() || !l.timerAt.IsZero() && !next.Before(l.timerAt) {
		return
	}
	l.timerAt = next
	l.w.After(min(next.Sub(now), l.m.o.Beat), func() { // a longer one would keep this leader in memory when it has stopped
		if l.timerAt.Equal(next) {
			l.timerAt = time.Time{}
		}
		if !l.isStopped() {
			l.makeProgress()
		}
	})
}
