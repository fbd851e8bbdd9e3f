package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// dispatcher holds the leader's state for assigning jobs to the agents' requests for jobs, which are called takes. A
// take is answered as soon as one job is available for it, even if more jobs are still being read.
type dispatcher struct {
	takes       []*pendingTake // waiting for a read or a notice
	parked      []*pendingTake // found the queue empty, and wait for a new job
	waiters     waiters
	waking      bool // a member was woken, and no take has arrived since
	dispatching bool
	timerAt     time.Time // when the timer of armTimer is due; zero if none is set
	lastTakeAt  time.Time // when the latest take arrived
}

// pendingTake is an agent's request for jobs that the leader has not answered yet.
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

// noticeTimeout returns how long a request for jobs waits for the leader to learn of a message that the requesting
// agent has just published.
//
// The timeout must be shorter than the request's deadline, because the server might have lost the message. The agent
// names that message in every request until the leader has actually looked for jobs, so each request would otherwise
// wait and expire again.
func (l *leader) noticeTimeout() time.Duration { return l.m.o.Patience / 20 }

// handleTake queues an agent's request for jobs, to be served by leader.dispatch. If the queue has a single active
// consumer and the request carries a stale fencing token, handleTake answers LeaseLost instead.
func (l *leader) handleTake(r *Request, reply func(*Answer), work func()) {
	now := l.w.Now()
	l.markAlive(now, r)
	if l.q.Definition().SingleActiveConsumer && !l.q.Tenure(now, r.Take.Fence, r.Boot) {
		reply(l.stampAnswer(Answer{State: LeaseLost}))
		return
	}
	l.waking, l.lastTakeAt = false, now
	l.waiters.drop(r.Boot)
	t := &pendingTake{Take: *r.Take, incarnation: r.Boot, local: r.Near, maxPark: r.Park, deadline: now.Add(l.m.o.Patience / 4), reply: reply, wake: work}
	t.TopUp, t.Standby, t.Accepts = r.TopUp, r.Standby, min(t.Accepts, queue.AcceptsShared)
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

// stalledKinds records which kinds of request for jobs cannot be served now, because their next job is not in memory.
// It is indexed by Take.Accepts.
//
// Once one request has stalled, leader.dispatch skips the others of the same kind. Each attempt to serve a request can
// process a batch of a large backlog, so trying the requests of many agents would block the leader for a long time.
type stalledKinds [queue.AcceptsShared + 1]bool

// dispatch tries to serve each pending request for jobs, in order.
//
// Answering the leader's own agent can make that agent send its next request synchronously, which calls dispatch again.
// The nested call returns at once, and the outer call serves the new request.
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

// resumeParked resumes the oldest parked request if the queue now has work, and reports whether it did. A parked
// request is a request for jobs that found the queue empty and waits at the leader. It moves back to the pending
// requests, and is not parked again.
func (l *leader) resumeParked(now time.Time) bool {
	if len(l.parked) == 0 {
		return false
	}
	t := l.parked[0]
	if l.q.HasWork(now) {
		l.parked[0], l.parked = nil, l.parked[1:]
	} else if i := l.parkedStandby(); i >= 0 && l.q.HasKeptJob(now) {
		t = l.parked[i]
		l.parked = slices.Delete(l.parked, i, i+1)
	} else {
		return false
	}
	t.maxPark = 0
	l.takes = append(l.takes, t)
	return true
}

// parkedStandby returns the index of the oldest parked request that may take a kept slot's job, or -1 if there is none or no
// slot is kept.
func (l *leader) parkedStandby() int {
	if !l.q.KeepsSlots() {
		return -1
	}
	return slices.IndexFunc(l.parked, func(t *pendingTake) bool { return t.Standby })
}

// tryServe tries to answer a request for jobs. If the queue is empty and the request allows it, tryServe parks the
// request instead, so that it waits for a new job.
//
// It returns false if the request must stay pending, because it waits for the notification of a new message or for a
// read from the stream. In the case of a read, it also records the request's kind in "stuck", so that similar requests
// are skipped.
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

// fillTake assigns jobs that are in memory to the given request for jobs, up to the request's limits on count and size.
// It reports whether the queue has no more jobs for that request.
func (l *leader) fillTake(t *pendingTake, now time.Time) (empty bool) {
	bytesLeft := math.MaxInt
	if !t.local {
		bytesLeft = min(maxRemoteAnswerBytes, l.w.MaxPayload()/2)
	}
	taker := queue.Taker{Delivery: t.delivery(), Fence: t.Fence, Accepts: t.Accepts, Standby: t.Standby}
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

// awaitStreamEnd holds back a request for jobs until the leader knows of every message that is now in the stream. For
// that purpose it fetches the stream's last sequence. The wait ends after noticeTimeout at the latest.
func (l *leader) awaitStreamEnd(t *pendingTake, now time.Time) {
	t.Sure, t.After, t.noticeDeadline = false, math.MaxUint64, now.Add(l.noticeTimeout())
	l.w.Look(func(ends Ends, _ error) { // after an error, the take goes on with the known messages
		t.After = ends.Last
		l.makeProgress()
	})
	l.w.After(l.noticeTimeout(), l.makeProgress)
}

// commitTake answers a request for jobs, once the journal and the job history have recorded that its jobs have started.
// If the answer were sent first and the leader then died, the next leader would deliver the same jobs again. The
// "empty" argument is true if the queue has no more jobs for this request.
func (l *leader) commitTake(t *pendingTake, empty bool) {
	now := l.w.Now()
	a := Answer{Tight: l.q.Tight(), Advice: l.q.Advise(now, t.incarnation), Doubtful: l.q.DoubtfulPercent(), Lasting: l.q.LastingPercent()}
	if empty {
		a.State = Dry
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
	if len(t.taken) > 0 {
		deliver = l.trackerOrNoop().AfterStarts(deliver)
	}
	l.commit(deliver)
}

// answerTake sends the answer to a request for jobs, with the jobs that were assigned to it. If the queue is now empty,
// it then registers the requesting agent to be woken when there is work.
func (l *leader) answerTake(t *pendingTake, a Answer) {
	a.Taken = t.taken
	t.reply(l.stampAnswer(a))
	if a.State == Dry {
		l.waiters.add(waiter{incarnation: t.incarnation, accepts: t.Accepts, standby: t.Standby, wake: t.wake})
		l.wakeOne()
	}
}

// returnUndelivered requeues the jobs of an answer that, according to NATS, nobody received. That happens if an agent
// exits while its request for jobs is waiting at the leader. No app has seen the jobs, so they are requeued without
// waiting for ack_wait.
func (l *leader) returnUndelivered(t *pendingTake) {
	l.returnUnused(t, t.taken)
	l.waiters.drop(t.incarnation)
	l.makeProgress()
}

// returnUnused requeues jobs that were assigned to the given request but never delivered. This does not count as an
// attempt.
func (l *leader) returnUnused(t *pendingTake, messages []queue.Taken) {
	for _, m := range messages {
		l.q.Settle(l.w.Now(), &queue.Settlement{Seq: m.Seq, Delivery: t.delivery(), Result: queue.Unused, Reason: "it did not arrive", By: t.incarnation})
	}
}

// extractTakes removes the requests for jobs that match the predicate from the given list, and returns them.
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

// expireTakes sends an empty answer to each request for jobs that is past its deadline. Agents elect a new leader if
// they get no answer, and these answers keep them from replacing a leader that is only busy reading a large backlog. A
// leader that can no longer read the stream or write the journal sends no answer, so it is replaced.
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

// unpark stops one agent's requests for jobs from waiting at the leader for new work. It answers the requests that are
// already waiting ("parked"), and keeps the agent's other pending requests from starting to wait. The agent asks for
// this when its apps stop waiting for jobs. The argument is the id of the agent's process.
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

// dismissTakes answers every outstanding request for jobs with the state [Gone], so that the requesting agents turn to
// the next leader.
func (l *leader) dismissTakes() {
	all := slices.Concat(l.takes, l.parked)
	l.takes, l.parked = nil, nil
	for _, t := range all {
		t.reply(l.stampAnswer(Answer{State: Gone}))
	}
}

// wakeOne tells one idle agent that the queue has work. It picks the agent that has waited longest, among those that
// can run an available job. If no request for jobs arrives within wakeTimeout, it wakes the next agent.
func (l *leader) wakeOne() {
	if l.phase != serving || l.awaitsListing() || l.waking || l.dispatching || l.waiters.len() == 0 || len(l.takes) > 0 {
		return
	}
	w := l.nextWaiter(l.w.Now())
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

// nextWaiter removes and returns the agent that has waited longest, among those that would get a job now. It can return nil.
func (l *leader) nextWaiter(now time.Time) *waiter {
	if !l.q.HasWork(now) {
		if l.waiters.standbys > 0 && l.q.HasKeptJob(now) {
			return l.waiters.popStandby()
		}
		return nil
	}
	weakest := queue.AcceptsShared // the most restrictive kind of take that would get a job
	for weakest > queue.AcceptsAlone && !l.q.HasWorkFor(now, weakest) {
		weakest--
	}
	return l.waiters.pop(weakest)
}

// wakeAll wakes every agent that is waiting for work, after this leader has resigned. Each agent then sends a request
// for jobs, and so finds the next leader.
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
