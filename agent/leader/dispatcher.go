package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// dispatcher holds the leader's state for matching takes (requests for jobs) with jobs. A take is answered as soon as
// it has one job, even if more jobs are still being read.
type dispatcher struct {
	takes       []*pendingTake // waiting for a read or a notice
	parked      []*pendingTake // found the queue empty, and wait for a new job
	waiters     waiters
	waking      bool // a member was woken, and no take has arrived since
	dispatching bool
	timerAt     time.Time // when the timer of armTimer is due; zero if none is set
}

// pendingTake is a member's request for jobs that the leader has not answered yet.
type pendingTake struct {
	Take
	incarnation    string
	local          bool
	maxPark        time.Duration // how long the take may stay parked
	parkedAt       time.Time     // zero if it was never parked
	noticeDeadline time.Time     // when to stop waiting for the notice of Take.After
	deadline       time.Time     // when to answer even without jobs
	taken          []queue.Taken
	reply          func(*Answer)
	wake           func()
}

const (
	// topUpWait is how long a take waits for a stream read if the app's pull already has some jobs.
	topUpWait = 30 * time.Millisecond
	// wakeTimeout is how long the leader waits for a take from a woken member before it wakes the next member.
	wakeTimeout = 50 * time.Millisecond
	// maxRemoteAnswerBytes limits the size of the jobs in an answer to another agent. Half of the server's max_payload
	// is a second limit. The job that crosses the limit is the answer's last, so a larger job is still delivered.
	maxRemoteAnswerBytes = 512 << 10
)

// noticeTimeout returns how long a take waits for the notice of a message that its member has stored. The wait must end
// before the take's deadline. The server may have lost the message, and the member keeps naming it until the leader has
// tried to fill a take.
func (l *leader) noticeTimeout() time.Duration { return l.m.o.Patience / 20 }

// handleTake queues a member's request for jobs, which dispatch then serves. It answers LeaseLost if the request has a
// stale fencing token of a single active consumer.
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

// stalledKinds records, for each value of Take.Accepts, that a take has just found its next job not to be in memory.
// dispatch skips the other takes of that kind. Each attempt may process a batch of a large backlog, so attempts for a
// large fleet would together block the leader for long.
type stalledKinds [queue.AcceptsShared + 1]bool

// dispatch tries to serve each pending take, in order. An answer to the local member can trigger its next take
// synchronously. The nested call of dispatch then returns at once, and the running loop serves that take.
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

// resumeParked moves the oldest parked take back to the pending takes if the queue has work, and reports whether it
// did. That take is not parked again.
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

// tryServe answers or parks the take t. It returns false if t must stay pending, because it waits for a notice or a
// read. If t waits for a read, tryServe marks its kind in stuck.
func (l *leader) tryServe(t *pendingTake, now time.Time, stuck *stalledKinds) bool {
	if t.After > l.q.Known() && now.Before(t.noticeDeadline) {
		return false // the notice of a message that the member stored is still due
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

// fillTake assigns jobs that are in memory to t, up to its limits on count and size. It reports whether the queue has
// no more jobs for t.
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
		if got.Isolation != journal.Shared { // an isolated job is delivered alone
			break
		}
	}
	return false
}

func (t *pendingTake) delivery() journal.Delivery {
	return journal.Delivery{Boot: t.incarnation, Take: t.No}
}

// awaitStreamEnd fetches the stream's last sequence, and makes t wait until the leader knows all messages up to it. The
// wait ends after noticeTimeout at the latest.
func (l *leader) awaitStreamEnd(t *pendingTake, now time.Time) {
	t.Sure, t.After, t.noticeDeadline = false, math.MaxUint64, now.Add(l.noticeTimeout())
	l.w.Look(func(ends Ends, _ error) { // after an error, the take goes on with the known messages
		t.After = ends.Last
		l.makeProgress()
	})
	l.w.After(l.noticeTimeout(), l.makeProgress)
}

// commitTake answers t once the journal and the history have recorded the starts of its jobs. If the answer went out
// first and the leader then died, its successor would deliver the same jobs again. empty says that the queue has no
// more jobs for t.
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
	if observer, ok := l.tracker.(Observer); ok && len(t.taken) > 0 {
		deliver = observer.AfterStarts(deliver)
	}
	l.commit(deliver)
}

// answerTake sends the answer a with the jobs of t. If the queue was empty, it then registers the member for a wake-up.
// That order matters, because older agents ignore a wake-up that arrives before the answer.
func (l *leader) answerTake(t *pendingTake, a Answer) {
	a.Taken = t.taken
	t.reply(l.stampAnswer(a))
	if a.State == Dry {
		l.waiters.add(t.incarnation, t.Accepts, t.wake)
		l.wakeOne()
	}
}

// returnUndelivered returns the jobs of t to the queue after NATS has reported that nobody received the answer. That
// happens if the agent exited while its take was parked. No app has seen the jobs, so they need not wait for ack_wait.
func (l *leader) returnUndelivered(t *pendingTake) {
	l.returnUnused(t, t.taken)
	l.waiters.drop(t.incarnation)
	l.makeProgress()
}

// returnUnused returns jobs that were assigned to t to the queue, without counting an attempt.
func (l *leader) returnUnused(t *pendingTake, messages []queue.Taken) {
	for _, m := range messages {
		l.q.Settle(l.w.Now(), &queue.Settlement{Seq: m.Seq, Delivery: t.delivery(), Result: queue.Unused, Reason: "it did not arrive", By: t.incarnation})
	}
}

// extractTakes removes the takes for which match is true from list, and returns them.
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

// expireTakes sends an empty answer to each take that is past its deadline, so that members do not replace a leader
// that is just busy reading a large backlog. A leader that can no longer read or write sends no answer, and is
// replaced.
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

// unpark answers the parked takes of one member, and keeps its pending takes from being parked. The member asks for
// this when its apps stop waiting.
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

// dismissTakes answers all pending and parked takes with Gone, so that their members turn to the next leader.
func (l *leader) dismissTakes() {
	all := slices.Concat(l.takes, l.parked)
	l.takes, l.parked = nil, nil
	for _, t := range all {
		t.reply(l.stampAnswer(Answer{State: Gone}))
	}
}

// wakeOne tells the longest-waiting member that can run an available job that there is work. If no take arrives within
// wakeTimeout, it wakes the next member.
func (l *leader) wakeOne() {
	if l.phase != serving || l.listing || l.waking || l.dispatching || l.waiters.len() == 0 || len(l.takes) > 0 {
		return
	}
	now := l.w.Now()
	if !l.q.HasWork(now) {
		return
	}
	weakest := queue.AcceptsShared // the most restrictive kind of take that would get a job
	for weakest > queue.AcceptsAlone && !l.q.HasWorkFor(now, weakest) {
		weakest--
	}
	w := l.waiters.pop(weakest)
	if w == nil {
		return // the members learn of the work from their next heartbeats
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

// wakeAll wakes every waiting member after a resignation. Each then sends a take, and so finds the next leader.
func (l *leader) wakeAll() {
	for w := l.waiters.pop(queue.AcceptsShared); w != nil; w = l.waiters.pop(queue.AcceptsShared) {
		w.wake()
	}
}

// armTimer schedules makeProgress for the time at which the queue next has something due, such as a retry or a job that
// waits for a rate limit.
func (l *leader) armTimer(now time.Time) {
	next := l.q.Due(now)
	if next.IsZero() || !l.timerAt.IsZero() && !next.Before(l.timerAt) {
		return
	}
	l.timerAt = next
	// A longer timer would keep this leader in memory after it has stopped.
	l.w.After(min(next.Sub(now), l.m.o.Beat), func() {
		if l.timerAt.Equal(next) {
			l.timerAt = time.Time{}
		}
		if !l.isStopped() {
			l.makeProgress()
		}
	})
}
