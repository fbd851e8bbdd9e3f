package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// TakeResult is the result of [Member.Take].
type TakeResult struct {
	Taken []queue.Taken
	Jobs  []inflight.Job // the in-flight entry of each job in Taken
	No    uint64         // the take's number, which is part of each job's token
	Asked time.Time      // when the take was sent, plus the time for which it was parked
	// State is Dry if the queue has no more jobs, even if Taken has some. It is Wait if the leader is not ready or did
	// not answer. An empty State means that there may be more jobs, even if Taken is empty.
	State State
	Tight bool // a settlement may allow more jobs to start
	Parks bool // with Dry: a take with Park would wait at the leader, so it can be sent at once
	// Doubtful is the percentage of the queue's running jobs that may never end. It is 0 without fair_share.slow_start.
	Doubtful int
	// Lasting is the percentage whose tenants leave the kept slots. It is 0 without fair_share.spare_slots.
	Lasting int
}

const (
	// idleHeartbeats is how long the queue must have had no work for a member before the member answers takes itself,
	// as empty. The leader's wake-up ends that. If the wake-up is lost, the answer to the next heartbeat does.
	idleHeartbeats = 2
	// renewHeartbeats is how often an idle member still sends a take to the leader. The wake-up is a reply to that
	// take, and NATS lets the permission to reply expire.
	renewHeartbeats = 30
	// parkHeartbeats is how long after its last work a member still lets its takes be parked at the leader. It then
	// stops, because a parked take must be renewed every heartbeat interval.
	parkHeartbeats = 30
	// minParkRoundTrip is the shortest round-trip time to the leader at which takes are parked. A parked take can
	// deliver a job to an agent that has just frozen, and that job then waits for ack_wait. With a closer leader, the
	// time saved is not worth that risk.
	minParkRoundTrip = time.Millisecond
)

// idlePeriod tracks a period in which the leader has had no jobs for this agent. During that period, the agent sends
// fewer requests for jobs and fewer heartbeats.
type idlePeriod struct {
	since         time.Time // when the member last saw a sign of work
	emptyAt       time.Time // when the last take that found no jobs was sent
	take          Take      // the take that was sent at emptyAt
	tight         bool
	skipHeartbeat bool // the next heartbeat may be skipped
}

func (l *idlePeriod) reset(now time.Time) { *l = idlePeriod{since: now} }

// covers reports whether the agent can skip sending a request for jobs, because the leader's last answer that the queue
// is empty still applies to that request. The last argument is the heartbeat interval.
func (l *idlePeriod) covers(t Take, now time.Time, beat time.Duration) bool {
	same := !t.Sure && t.After == 0 && t.Fence == l.take.Fence && t.Accepts == l.take.Accepts
	return same && l.emptyAt.After(l.since.Add(idleHeartbeats*beat)) && now.Sub(l.emptyAt) < renewHeartbeats*beat
}

// Take requests jobs from the leader, and passes the result to the callback. The caller need not set t.No or t.After,
// because Take fills them in.
//
// If the queue is empty, the leader does not wait for a new job to be published, unless t.Park allows it to. After a
// result with the state [Dry] (the queue is empty), Options.Work is called when there is work again.
func (m *Member) Take(t Take, done func(TakeResult)) {
	m.flushLane(&m.outbox.acks, MaxSettle) // the leader must decide with the room that these acks free
	m.lastTakeNo++
	sent := m.w.Now()
	t.No, t.After = m.lastTakeNo, m.lastStored
	r := Request{Take: &t, Agent: m.o.Agent, Supported: true, TopUp: t.TopUp, Standby: t.Standby}
	if t.Park && m.shouldPark(sent) {
		r.Park = min(m.o.Beat, m.o.Definition.AckWait/4)
	} else if m.lead == nil && m.idle.covers(t, sent, m.o.Beat) {
		result := TakeResult{No: t.No, Asked: sent, State: Dry, Tight: m.idle.tight}
		m.w.Soon(func() { done(result) })
		return
	}
	m.openTakes[t.No] = r.Park > 0
	m.ask(r, func(a *Answer) { done(m.handleTakeAnswer(t, sent, a)) }, m.notifyWork)
}

// shouldPark reports whether a request for jobs should wait at the leader for a new job if the queue is empty. Waiting
// there pays off only if the round trip to the leader is slow, and this agent has had work recently.
func (m *Member) shouldPark(now time.Time) bool {
	return m.lead == nil && m.minRoundTrip >= minParkRoundTrip && now.Sub(m.idle.since) < parkHeartbeats*m.o.Beat
}

// handleTakeAnswer converts the leader's answer to a request for jobs into a [TakeResult], and registers the received
// jobs as in flight. The answer is nil if no leader answered.
func (m *Member) handleTakeAnswer(t Take, sent time.Time, a *Answer) TakeResult {
	delete(m.openTakes, t.No)
	now := m.w.Now()
	// Drop jobs that arrive late, because the leader may already have given them to another agent. The next heartbeat
	// tells it that this agent does not have them.
	if a == nil || len(a.Taken) > 0 && now.Sub(sent) > m.o.Definition.AckWait/2 && !m.isDisabled(ruleDropLateAnswers) {
		m.idle.reset(now)
		return TakeResult{No: t.No, Asked: sent, State: Wait}
	}
	if a.State == Dry && len(a.Taken) == 0 {
		m.idle.emptyAt, m.idle.take, m.idle.tight = sent, t, a.Tight
	} else {
		m.idle.reset(now)
	}
	if (a.State == Dry || len(a.Taken) > 0) && m.lastStored == t.After {
		m.lastStored = 0 // the leader knows the message, or timed out because the server lost it
	}
	jobs := m.held.Add(journal.Delivery{Boot: m.o.Boot, Take: t.No}, a.Taken)
	m.reportAdvice(a.Advice)
	return TakeResult{
		Taken: a.Taken, Jobs: jobs, No: t.No, Asked: sent.Add(a.Parked), State: a.State, Tight: a.Tight, Parks: m.shouldPark(now),
		Doubtful: a.Doubtful, Lasting: a.Lasting,
	}
}

// Unpark asks the leader to answer this agent's parked requests now. A parked request is a request for jobs that found
// the queue empty, and waits at the leader for a new job.
func (m *Member) Unpark() {
	for _, parked := range m.openTakes {
		if parked {
			m.ask(Request{Unpark: true}, func(*Answer) {}, nil)
			return
		}
	}
}

// Stored tells the member that this agent has published the message seq. If the leader has not heard of that message
// when the agent next requests jobs, the leader waits briefly for it.
func (m *Member) Stored(seq uint64) {
	m.lastStored = max(m.lastStored, seq)
	m.idle.skipHeartbeat = false
}

// notifyWork tells the agent that the queue might have jobs for it. It also ends the idle period, during which the
// agent contacts the leader less often.
func (m *Member) notifyWork() {
	m.idle.reset(m.w.Now())
	if !m.closed && m.o.Work != nil {
		m.o.Work()
	}
}
