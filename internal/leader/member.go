package leader

import (
	"errors"
	"maps"
	"math"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// Options configures a [Member]. Its callbacks run on the member's goroutine, and must not block.
type Options struct {
	Definition config.Queue
	Agent      string // the agent's id, as shown to operators
	Boot       string // the incarnation id, unique to this run of the agent
	Watch      bool   // never lead
	World      World
	Logger     hclog.Logger
	// Revoked is called with the deliveries that the leader has taken away from this agent.
	Revoked func([]queue.Holding)
	// Finished is called on the leader's agent when a job ends without an ack. why is the reason. It may be nil.
	Finished func(why string, a queue.Address)
	// Work is called when the queue may have jobs to take.
	Work func()
	// Track creates the [Tracker] for each term that this agent leads. It may be nil.
	Track func(Term) Tracker
	// NewLeader is called when a new term has begun, on this agent or another one. It may be nil.
	NewLeader func()
	// CountDelayed counts the delayed jobs in each level. It calls done on the member's goroutine, with nil if the
	// count fails. CountDelayed may be nil.
	CountDelayed func(done func([]uint64))
	// Assigned returns the plan that an operator has assigned to a tenant, or "". It may be nil, and may be called from
	// any goroutine. See [Member.Replan].
	Assigned func(key string) string
	// TicksUnderWay returns how many ticks of a tenant's schedules this agent may be about to publish. It may be nil.
	TicksUnderWay func(key string) int
	// BackupHold reports whether a running backup has asked leaders to keep finished messages. It may be nil.
	BackupHold func() bool
	// DiskNeedsRoom reports whether the disk of NATS is too full to keep finished messages. It may be nil.
	DiskNeedsRoom func() bool
	// Slots returns how many of the queue's jobs this agent's workers can run at once. If it is nil, that is unknown.
	// adopted counts the jobs that they got from an earlier agent process.
	Slots func(adopted int) spare.Report
	// Advised is called when the leader's advice about isolated jobs changes. It may be nil.
	Advised func(queue.Advice)

	// Problem is called once per heartbeat interval for each reason why the queue cannot be led or served. An empty
	// message means that the problem has ended. Problem may be nil.
	Problem func(reason, message string)
	// Holds lists the initial reasons why the member must not lead, by cause; see [Member.Hold].
	Holds map[string]string
	// Unwritten is what the previous agent process had from [Seat.Unwritten]. It may be nil. The member replaces it at the
	// end of each of its terms.
	Unwritten *wal.Unwritten
	// Balance counts the queues that this agent leads, and is shared by all its members. If it is nil, the member never
	// hands its queue over to another agent.
	Balance *Balance
	// ReadAhead is the read-ahead memory that all members of this agent share. If it is nil, only the queue's own limit
	// applies.
	ReadAhead *ReadAhead
	// Memory measures the agent's memory. If it is nil, the leader never warns that memory is short.
	Memory func(now time.Time) MemoryUse

	// A zero duration selects the default.
	Beat     time.Duration // the heartbeat interval. Defaults to 1 second.
	Patience time.Duration // the timeout for the leader's answer. Defaults to 2 seconds.
	Sync     time.Duration // how long the server may take to sync a write to disk. Defaults to 2 minutes.

	// Snapshot is the minimum size, in bytes, of the records between two snapshots in the journal. Defaults to 4 MiB.
	Snapshot int
	// Litter is the amount of garbage that is not worth a cleanup: the number of finished messages that may stay in the
	// stream among unfinished ones. Defaults to 10,000.
	Litter int

	background    func(work, done func()) // see Member.runInBackground
	disabledRules rule                    // the protocol rules that a test has turned off
}

// Member represents one agent in one queue. It sends the agent's requests to the queue's leader, and tries to become
// the leader itself if no leader answers. Call its methods only on the goroutine of its [World].
type Member struct {
	o             Options
	w             World
	log           hclog.Logger
	lead          *leader // nil unless this agent leads or is a candidate
	term          int64   // the newest known term
	termLearnedAt time.Time
	greetedTerm   int64       // the last term whose leader was sent a first heartbeat
	leaderID      string      // the agent id of the leader; "" if unknown
	pulse         queue.Pulse // from the last answer to a heartbeat
	support       support

	lastStored        uint64          // the newest message that this agent has stored since its last take
	lastTakeNo        uint64          // the number of the latest take or adoption
	openTakes         map[uint64]bool // the unanswered takes; true if the take may be parked
	held              inflight.Table
	advice            queue.Advice        // the advice that was last reported
	progress          map[uint64]Progress // not sent yet, by sequence
	requests          []*pendingRequest   // pending, in order of deadline
	expiryScheduled   bool
	outbox            outbox
	transfers         transfers
	idle              idlePeriod
	minRoundTrip      time.Duration // the shortest round trip to this leader; 0 if not measured
	definitionVersion int           // counts the changes of the definition
	setUp             bool          // Define was called, so the agent has checked the streams
	controls          api.QueueControls
	invalidSubjects   map[string]bool // the subjects that a warning was logged for

	election election
	failures failures
	reports  reports
	closed   bool
}

// pendingRequest is a request to the leader that has not been answered yet.
type pendingRequest struct {
	// slow is set for a [Do], which can take long on a large queue. Its timeout does not start an election.
	slow     bool
	deadline time.Time
	sent     time.Time
	done     func(*Answer) // nil once it was called
}

// NewMember returns a member, and schedules its first heartbeat.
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

// ask sends a request to the leader, by a direct call if this agent is the leader.
//
// The done callback receives the answer, or nil if none came in time or the leader has gone. After nil, the leader
// might still have executed the request. The work callback lets the leader wake this agent later; see [World.Ask]. A
// closed member sends nothing, and does not call done.
func (m *Member) ask(r Request, done func(*Answer), work func()) {
	if m.closed {
		return
	}
	if m.holdsBack(&r) {
		m.askAfterHeartbeat(r, done, work)
		return
	}
	r.Term, r.Boot = m.term, m.o.Boot
	// Until the member is set up, it knows only its own file, and the definition in force may differ.
	if (m.o.Definition.KeepsSpareSlots() || !m.setUp) && m.o.Slots != nil && r.concernsWorkers() {
		r.Slots = new(m.o.Slots(m.held.Adopted()))
	}
	now := m.w.Now()
	// If a leader was known, it may execute this request, even if a later request finds no leader.
	hadLeader := m.leaderID != ""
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
				done(&Answer{State: Wait}) // the request has had no effect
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

// recordAnswer updates what this agent knows about the leader from one of its answers: the leader's term, its agent id
// and the round-trip time. The second argument is the time at which the request was sent.
func (m *Member) recordAnswer(a *Answer, sent time.Time) {
	if a.Term > m.term {
		// Only older requests need to be repeated. Later ones have reached the new leader too, and so have the first
		// requests of a new member.
		if m.term > 0 {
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

// sendFirstHeartbeat sends a heartbeat to a new leader as soon as that leader is serving, and does so once per leader.
// The leader cannot notify this agent of revoked jobs until it has received a heartbeat from it.
func (m *Member) sendFirstHeartbeat() {
	if m.greetedTerm != m.term {
		m.greetedTerm = m.term
		m.w.Soon(m.sendHeartbeat)
	}
}

// learnTerm records that a new leader was elected with the given term number, and notifies the agent.
func (m *Member) learnTerm(term int64) {
	m.term, m.termLearnedAt = term, m.w.Now()
	m.notifyLeaderChange()
}

// notifyLeaderChange tells the agent that there is a new leader, and wakes the agent's consumers. They must request
// jobs again, because the new leader does not know which agents are waiting for work.
func (m *Member) notifyLeaderChange() {
	m.minRoundTrip = 0
	m.notifyWork()
	if m.o.NewLeader != nil {
		m.o.NewLeader()
	}
}

// runInBackground runs the first function on another goroutine, and then runs the second on the member's goroutine. If
// the member was not started through a [Seat], both run synchronously.
func (m *Member) runInBackground(work, done func()) {
	if m.o.background != nil {
		m.o.background(work, done)
		return
	}
	work()
	done()
}

// abandonRequests fails all pending requests, because the leader that they were sent to no longer leads.
func (m *Member) abandonRequests() {
	for _, q := range m.popRequestsBefore(m.w.Now().Add(1)) {
		q.abandon()
	}
}

// redirectRequests fails the pending requests that were sent before the given time, so that their callers retry with
// the new leader.
//
// The new leader might already have received those requests. A [Do] request therefore gets another quarter of a
// heartbeat interval for its answer to arrive, because a retry could not report what the first attempt did.
func (m *Member) redirectRequests(before time.Time) {
	for _, q := range m.popRequestsBefore(before) {
		if q.slow && q.done != nil {
			m.w.After(m.o.Beat/4, q.abandon)
		} else {
			q.abandon()
		}
	}
}

// popRequestsBefore removes the pending requests that were sent before t, and returns them.
func (m *Member) popRequestsBefore(t time.Time) []*pendingRequest {
	n := 0
	for n < len(m.requests) && m.requests[n].sent.Before(t) {
		n++
	}
	asked := m.requests[:n:n]
	m.requests = m.requests[n:]
	return asked
}

// abandon calls the request's callback with nil, unless the callback has already run.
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

// scheduleExpiry sets a timer that fails overdue requests after the given delay. If the timer fires late, this agent
// was paused or overloaded, so the answers might already be waiting to be processed. The requests then get a short
// grace period.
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

// expireRequests fails the requests that are past their deadline. If the leader seems to be gone, it schedules an
// attempt to become the leader.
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
			// A leader that still confirms settlements is only busy.
			if !q.slow && now.Sub(m.outbox.answeredAt) > m.o.Patience/2 {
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

// reportAdvice calls the Options.Advised callback if the leader has changed its advice on what to do about jobs that
// need crash isolation.
func (m *Member) reportAdvice(a queue.Advice) {
	if a != m.advice && m.o.Advised != nil {
		m.advice = a
		m.o.Advised(a)
	}
}

// Do sends an operator's or a publisher's request to the leader. done receives the answer, or nil if no leader
// answered.
func (m *Member) Do(d Do, done func(*Answer)) {
	m.sendDo(d, func(a *Answer, _ error) { done(a) })
}

// sendDo is like [Member.Do], but also tells the callback why there was no answer. The error is [ErrAnswerLost] if the
// leader might have executed the request, and [ErrNoAnswer] or [ErrUnknownRequest] if it did not.
func (m *Member) sendDo(d Do, done func(*Answer, error)) {
	if m.closed {
		done(nil, ErrNoAnswer)
		return
	}
	d.forPrevious()
	m.ask(Request{Do: &d}, func(a *Answer) {
		switch {
		case a == nil:
			done(nil, ErrAnswerLost)
		case a.State == Wait:
			done(nil, ErrNoAnswer)
		case a.Refused == unknownRequest:
			done(nil, ErrUnknownRequest)
		default:
			done(a, nil)
		}
	}, nil)
}

// Control sets the pauses and weights that operators have chosen. The member applies them whenever it leads.
func (m *Member) Control(set api.QueueControls) {
	m.controls = set
	if m.lead != nil && m.lead.q != nil {
		listed := m.lead.q.HasListing()
		if m.lead.q.Control(set); listed && !m.lead.q.HasListing() {
			m.lead.afterReload()
		}
		m.lead.makeProgress()
	}
}

// Define sets the queue definition that is in force, and applies it at once if this member leads.
func (m *Member) Define(def config.Queue) {
	if !m.setUp && m.term == 0 { // earlier failures only meant that the streams were being created
		m.failures.clear(leading)
	}
	m.setUp = true
	// This is the case at every start. A reload can make the leader index all its jobs again, so avoid it.
	if def.Hash() == m.o.Definition.Hash() {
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

// Leader returns the id of the agent that this member believes to lead the queue, or "" if it knows of none.
func (m *Member) Leader() string { return m.leaderID }

// Close shuts the member down. If this agent leads the queue, it resigns, so that another agent can take over at once.
// Pending requests get no answer from the leader. The callback is called once the other agents can see that this agent
// no longer leads.
func (m *Member) Close(done func()) {
	m.flushUpTo(math.MaxInt) // send the apps' remaining settlements
	m.flushLeaves()
	m.Unpark()
	m.closed = true
	m.resign(func() {
		m.abandonRequests() // so that no caller waits forever
		done()
	})
}
