package leader

import (
	"errors"
	"maps"
	"math"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
	"github.com/fairlead/fairlead/agent/internal/member/inflight"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// Options configure a member. Its functions are called on the member's goroutine, and must not block.
type Options struct {
	Definition config.Queue
	Agent      string // its id, for people
	Boot       string // unique to this run of the agent
	Watch      bool   // never lead
	World      World
	Logger     hclog.Logger
	// Revoked tells of deliveries that are not this agent's any more.
	Revoked func([]queue.Holding)
	// Finished tells why a message ended that no app has acked, while this agent leads; nil is nobody.
	Finished func(why string, a queue.Address)
	// Work tells that there is something to take.
	Work func()
	// Track starts the tracker of a term that this agent leads; nil is none.
	Track func(Term) Tracker
	// NewLeader tells that a new term has begun, here or elsewhere; nil is nobody.
	NewLeader func()
	// CountDelayed counts the delayed messages by level, and calls done on the member's goroutine, with nil if that fails. It may be nil.
	CountDelayed func(done func([]uint64))
	// Assigned returns the plan that an operator has assigned to a tenant, or ""; nil is none. Any goroutine may call it. See [Member.Replan].
	Assigned func(key string) string
	// TicksUnderWay counts the ticks of a tenant's schedules that this agent may be about to publish; nil is none.
	TicksUnderWay func(key string) int
	// BackupHold reports whether a backup wants finished messages to stay for now; nil is never.
	BackupHold func() bool
	// Advised tells that the leader's advice about isolated jobs has changed; nil is nobody.
	Advised func(queue.Advice)

	// Problem tells, once a beat, why the queue cannot be led or served; a message of "" ends that reason. nil is nobody.
	Problem func(reason, message string)
	// Holds are those in place from the start, by cause: see [Member.Hold].
	Holds map[string]string
	// Balance is shared by the members of one agent; nil keeps every queue where it was elected.
	Balance *agentwide.Balance
	// ReadAhead is likewise shared; nil bounds each queue by itself.
	ReadAhead *agentwide.ReadAhead

	// Times; the zero value means the default.
	Beat     time.Duration // between beats. Defaults to 1 second.
	Patience time.Duration // for an answer. Defaults to 2 seconds.
	Sync     time.Duration // how long the server may take to have a write on its disk. Defaults to 2 minutes.

	// Snapshot is how many bytes of records there are at least between two snapshots in the journal. Defaults to 4 MiB.
	Snapshot int
	// Litter is how many finished messages among unfinished ones are not worth being removed. Defaults to 10,000.
	Litter int

	background    func(work, done func()) // see Member.aside
	disabledRules rule                    // in tests: which rules of the protocol do not hold
}

// Member is an agent's part in a queue. All methods are to be called on the goroutine of its World.
type Member struct {
	o             Options
	w             World
	log           hclog.Logger
	lead          *leader // nil when another agent leads, or nobody
	term          int64   // the newest that is known
	termLearnedAt time.Time
	greetedTerm   int64       // the term whose leader was sent a beat
	leaderID      string      // who leads, as far as is known
	pulse         queue.Pulse // as of the last beat

	lastStored        uint64          // the newest message that this agent has stored since its last take
	lastTakeNo        uint64          // the number of the last one
	openTakes         map[uint64]bool // those that are not answered; true if they may be parked
	held              inflight.Table
	advice            queue.Advice        // the last one
	progress          map[uint64]Progress // not sent yet, by sequence
	requests          []*pendingRequest   // in the order of their deadlines
	expiryScheduled   bool
	outbox            outbox
	idle              idlePeriod
	minRoundTrip      time.Duration // the shortest round trip to this leader; 0: not measured
	definitionVersion int           // changes of the definition
	setUp             bool          // Define was called, so the agent has checked the streams
	controls          api.QueueControls
	invalidSubjects   map[string]bool // subjects that were warned of

	election election
	failures failures
	reports  reports
	closed   bool
}

// pendingRequest is a request that is not answered.
type pendingRequest struct {
	slow     bool // looking at a large queue may take its time: silence says nothing of the leader
	deadline time.Time
	sent     time.Time
	done     func(*Answer) // nil once it was called
}

// NewMember makes a member, which begins to beat.
func NewMember(o Options) *Member {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&o.Beat, time.Second)
	def(&o.Patience, 2*time.Second)
	def(&o.Sync, 2*time.Minute)
	if o.Snapshot == 0 {
		o.Snapshot = 4 << 20
	}
	if o.Litter == 0 {
		o.Litter = 10_000
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	m := &Member{o: o, w: o.World, log: o.Logger, openTakes: map[uint64]bool{}, invalidSubjects: map[string]bool{}}
	m.election.holds = map[string]string{}
	maps.Copy(m.election.holds, o.Holds)
	m.w.After(m.w.Chance(o.Beat/10), m.tick)
	return m
}

// ask sends a request to the leader. done gets nil when there was no answer in time.
func (m *Member) ask(r Request, done func(*Answer), work func()) {
	if m.closed {
		return
	}
	r.Term, r.Boot = m.term, m.o.Boot
	now := m.w.Now()
	hadLeader := m.leaderID != "" // then a leader may carry it out, although a later request finds nobody
	q := &pendingRequest{deadline: now.Add(m.o.Patience), sent: now, slow: r.Do != nil, done: done}
	for len(m.requests) > 0 && m.requests[0].done == nil {
		m.requests = m.requests[1:]
	}
	m.requests = append(m.requests, q)
	m.ensureExpiryTimer()
	answer := func(a *Answer, err error) {
		if q.done == nil || m.closed {
			return
		}
		done := q.done
		q.done = nil
		if err != nil || a.State == Gone {
			m.scheduleCampaign(q.sent)
			if r.Do != nil && !hadLeader && (a != nil || errors.Is(err, ErrNobody)) {
				done(&Answer{State: Wait}) // it has had no effect
			} else {
				done(nil)
			}
			m.abandonRequests()
			return
		}
		m.recordAnswer(a, q.sent)
		done(a)
	}
	if m.lead != nil {
		r.Near = true
		m.lead.Handle(&r, func(a *Answer) { answer(a, nil) }, work)
		return
	}
	m.w.Ask(&r, answer, work)
}

// recordAnswer notes which agent leads, and how far away it is.
func (m *Member) recordAnswer(a *Answer, sent time.Time) {
	if a.Term > m.term {
		if m.term > 0 { // later requests have reached the new leader too, and so have a new member's first ones
			defer m.redirectRequests(sent)
		}
		m.learnTerm(a.Term)
	}
	m.leaderID = a.Leader
	if m.lead != nil {
		return
	}
	m.election.resetBackoff()
	if a.State != Wait {
		m.failures.clear(leading)
		m.sendFirstHeartbeat()
	}
	if took := m.w.Now().Sub(sent); m.minRoundTrip == 0 || took < m.minRoundTrip {
		m.minRoundTrip = took
	}
}

// sendFirstHeartbeat sends a serving leader its first beat without delay: the leader pushes revocations by way of the latest beat.
func (m *Member) sendFirstHeartbeat() {
	if m.greetedTerm != m.term {
		m.greetedTerm = m.term
		m.w.Soon(m.sendHeartbeat)
	}
}

// learnTerm notes a newer term.
func (m *Member) learnTerm(term int64) {
	m.term, m.termLearnedAt = term, m.w.Now()
	m.notifyLeaderChange()
}

// notifyLeaderChange has everybody ask again: a new leader does not know who waits.
func (m *Member) notifyLeaderChange() {
	m.minRoundTrip = 0
	m.notifyWork()
	if m.o.NewLeader != nil {
		m.o.NewLeader()
	}
}

// runInBackground runs a long computation beside the member's goroutine, if it has a [Seat], and then done on it.
func (m *Member) runInBackground(work, done func()) {
	if m.o.background != nil {
		m.o.background(work, done)
		return
	}
	work()
	done()
}

// abandonRequests gives up all open requests, because the agent that was asked leads no more.
func (m *Member) abandonRequests() {
	for _, q := range m.popRequestsBefore(m.w.Now().Add(1)) {
		q.abandon()
	}
}

// redirectRequests gives up the open requests that were sent before a time, so that a new leader is asked. That one may have them already. An
// operator's request gets a moment more for its answer: a repetition could not say what the first try has done.
func (m *Member) redirectRequests(before time.Time) {
	for _, q := range m.popRequestsBefore(before) {
		if q.slow && q.done != nil {
			m.w.After(m.o.Beat/4, q.abandon)
		} else {
			q.abandon()
		}
	}
}

// popRequestsBefore removes the requests that were sent before a time from the list, and returns them.
func (m *Member) popRequestsBefore(t time.Time) []*pendingRequest {
	n := 0
	for n < len(m.requests) && m.requests[n].sent.Before(t) {
		n++
	}
	asked := m.requests[:n:n]
	m.requests = m.requests[n:]
	return asked
}

// abandon ends a request without an answer, unless it has one.
func (q *pendingRequest) abandon() {
	if done := q.done; done != nil {
		q.done = nil
		done(nil)
	}
}

func (m *Member) ensureExpiryTimer() {
	if !m.expiryScheduled {
		m.expiryScheduled = true
		m.scheduleExpiry(m.o.Patience)
	}
}

// scheduleExpiry schedules the next sweep. If its timer fires late, this agent stood still or is flooded, and the answers may be waiting
// behind it: they get a moment more.
func (m *Member) scheduleExpiry(d time.Duration) {
	due, grace := m.w.Now().Add(d), m.o.Beat/4
	m.w.After(d, func() {
		if m.w.Now().Sub(due) > grace {
			m.w.After(grace, m.expireRequests)
			return
		}
		m.expireRequests()
	})
}

// expireRequests gives up requests that were not answered in time.
func (m *Member) expireRequests() {
	m.expiryScheduled = false
	if m.closed {
		return
	}
	now, n := m.w.Now(), 0
	for _, q := range m.requests {
		if q.done != nil && q.deadline.After(now) {
			break
		}
		n++
	}
	late := m.requests[:n:n]
	m.requests = append([]*pendingRequest(nil), m.requests[n:]...)
	for _, q := range late {
		if done := q.done; done != nil {
			q.done = nil
			if !q.slow && now.Sub(m.outbox.answeredAt) > m.o.Patience/2 { // a leader that confirms settlements is busy, not gone
				m.scheduleCampaign(q.sent)
			}
			done(nil)
		}
	}
	if len(m.requests) > 0 && !m.expiryScheduled {
		m.expiryScheduled = true
		m.scheduleExpiry(max(m.requests[0].deadline.Sub(m.w.Now()), time.Millisecond))
	}
}

// reportAdvice passes on a change of the leader's advice.
func (m *Member) reportAdvice(a queue.Advice) {
	if a != m.advice && m.o.Advised != nil {
		m.advice = a
		m.o.Advised(a)
	}
}

// Adopt lets this agent speak for a delivery that was made by another run of an agent. The token stays good.
func (m *Member) Adopt(seq uint64, token journal.Delivery, done func(queue.Status)) {
	m.lastTakeNo++
	no := m.lastTakeNo
	m.openTakes[no] = false // until there is an answer: the leader may have agreed, and only the answer was lost
	m.sendAdopt(&Adopt{Seq: seq, Token: token, No: no}, done)
}

func (m *Member) sendAdopt(r *Adopt, done func(queue.Status)) {
	m.ask(Request{Adopt: r}, func(a *Answer) {
		if a == nil || a.State == Wait {
			m.w.After(m.retryDelay(), func() { m.sendAdopt(r, done) })
			return
		}
		delete(m.openTakes, r.No)
		if a.Statuses[0] == queue.OK {
			m.held.Adopt(r.Seq, r.Token, r.No)
		}
		done(a.Statuses[0])
	}, nil)
}

// Do asks for something that operators or publishers want. done gets nil when nobody answered.
func (m *Member) Do(d Do, done func(*Answer)) {
	m.sendDo(d, func(a *Answer, _ error) { done(a) })
}

// sendDo is Do with the reason for a missing answer.
func (m *Member) sendDo(d Do, done func(*Answer, error)) {
	if m.closed {
		done(nil, ErrNoAnswer)
		return
	}
	m.ask(Request{Do: &d}, func(a *Answer) {
		switch {
		case a == nil:
			done(nil, ErrAnswerLost)
		case a.State == Wait:
			done(nil, ErrNoAnswer)
		default:
			done(a, nil)
		}
	}, nil)
}

// Control sets the operators' pauses and weights. The member applies them while it leads.
func (m *Member) Control(set api.QueueControls) {
	m.controls = set
	if m.lead != nil && m.lead.q != nil {
		m.lead.q.Control(set)
		m.lead.makeProgress()
	}
}

// Define changes the definition that is in force.
func (m *Member) Define(def config.Queue) {
	if !m.setUp && m.term == 0 { // the streams were missing only because they were still being made
		m.failures.clear(leading)
	}
	m.setUp = true
	if def.Hash() == m.o.Definition.Hash() { // as at every start; a change can make a leader index all its jobs again
		return
	}
	m.o.Definition = def
	m.definitionVersion++
	if m.lead != nil && m.lead.q != nil {
		m.lead.reloadDefinition(def)
	}
}

// Leads reports whether this agent leads the queue.
func (m *Member) Leads() bool { return m.lead != nil && m.lead.isReady() }

// Leader returns the id of the agent that leads, as far as is known; "" when nobody does.
func (m *Member) Leader() string { return m.leaderID }

// Close ends the member. If it leads, another one can at once. What it still waits for is not answered any more. done is called
// when the others know.
func (m *Member) Close(done func()) {
	m.flushUpTo(math.MaxInt) // what apps have said is not lost
	m.Unpark()
	m.closed = true
	m.resign(func() {
		m.abandonRequests() // nobody waits for ever
		done()
	})
}
