package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// TakeResult is the result of a take.
type TakeResult struct {
	Taken []queue.Taken
	Jobs  []inflight.Job // their slots, in the same order
	No    uint64         // of the take, for tokens
	Asked time.Time      // later by the time for which the take was parked
	// State is Dry also with messages, when there were no more, and Wait also when nobody answered. Without a state there may be more,
	// even if nothing was taken.
	State State
	Tight bool // a settlement may make room for more
	Parks bool // with Dry: a take with Park would wait at the leader, so there is no need to pause before it
}

const (
	// idleHeartbeats is after how long without work a member answers polls itself. The leader's wake-up ends that, and so does the answer
	// to a beat if the wake-up is lost.
	idleHeartbeats = 2
	// renewHeartbeats is how often a poll goes to the leader all the same: NATS lets the right to answer a request expire.
	renewHeartbeats = 30
	// parkHeartbeats is for how long after its last work a member parks takes, which it has to renew with every beat.
	parkHeartbeats = 30
	// minParkRoundTrip is the round trip to the leader from which takes are parked. A parked take can give a job to an agent that has
	// just frozen, and that job waits for ack_wait. Nearer than this, the saving is not worth it.
	minParkRoundTrip = time.Millisecond
)

// idlePeriod tracks a time in which the leader has nothing for a member.
type idlePeriod struct {
	since         time.Time // the last sign of work
	emptyAt       time.Time // when the last take was sent that found nothing
	take          Take      // that take
	tight         bool
	skipHeartbeat bool // the next beat
}

func (l *idlePeriod) reset(now time.Time) { *l = idlePeriod{since: now} }

// covers reports whether the leader's last answer also holds for a take.
func (l *idlePeriod) covers(t Take, now time.Time, beat time.Duration) bool {
	same := !t.Sure && t.After == 0 && t.Fence == l.take.Fence && t.Accepts == l.take.Accepts
	return same && l.emptyAt.After(l.since.Add(idleHeartbeats*beat)) && now.Sub(l.emptyAt) < renewHeartbeats*beat
}

// Take asks for messages; t.No and t.After are set here. The answer comes at once unless t.Park is set. After Dry, Options.Work reports
// when there is work.
func (m *Member) Take(t Take, done func(TakeResult)) {
	m.lastTakeNo++
	sent := m.w.Now()
	t.No, t.After = m.lastTakeNo, m.lastStored
	r := Request{Take: &t, Agent: m.o.Agent, TopUp: t.TopUp}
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

func (m *Member) shouldPark(now time.Time) bool {
	return m.lead == nil && m.minRoundTrip >= minParkRoundTrip && now.Sub(m.idle.since) < parkHeartbeats*m.o.Beat
}

func (m *Member) handleTakeAnswer(t Take, sent time.Time, a *Answer) TakeResult {
	delete(m.openTakes, t.No)
	now := m.w.Now()
	// The leader may have given up what comes late. The next beat says that it is not here.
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
		m.lastStored = 0 // the leader has heard of it, or has waited in vain because the server lost it
	}
	jobs := m.held.Add(journal.Delivery{Boot: m.o.Boot, Take: t.No}, a.Taken)
	m.reportAdvice(a.Advice)
	return TakeResult{Taken: a.Taken, Jobs: jobs, No: t.No, Asked: sent.Add(a.Parked), State: a.State, Tight: a.Tight, Parks: a.Modern && m.shouldPark(now)}
}

// Unpark has the leader answer this member's parked takes now.
func (m *Member) Unpark() {
	for _, parked := range m.openTakes {
		if parked {
			m.ask(Request{Unpark: true}, func(*Answer) {}, nil)
			return
		}
	}
}

// Stored notes that this agent has stored a message: the next take finds it, also when the leader has not heard of it yet.
func (m *Member) Stored(seq uint64) {
	m.lastStored = max(m.lastStored, seq)
	m.idle.skipHeartbeat = false
}

func (m *Member) notifyWork() {
	m.idle.reset(m.w.Now())
	if !m.closed && m.o.Work != nil {
		m.o.Work()
	}
}
