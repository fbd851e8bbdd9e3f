package leader

import (
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/inflight"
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
	// Advised tells that the leader's advice about isolated jobs has changed; nil is nobody.
	Advised func(queue.Advice)

	// Times; the zero value means the default.
	Beat     time.Duration // between beats. Defaults to 1 second.
	Patience time.Duration // for an answer. Defaults to 2 seconds.
	Sync     time.Duration // how long the server may take to have a write on its disk. Defaults to 2 minutes.

	// Snapshot is how many bytes of records there are at least between two snapshots in the journal. Defaults to 4 MiB.
	Snapshot int
	// Litter is how many finished messages among unfinished ones are not worth being removed. Defaults to 10,000.
	Litter int

	broken rule // in tests: which rules of the protocol do not hold
}

// Member is an agent's part in a queue. All methods are to be called on the goroutine of its World.
type Member struct {
	o       Options
	w       World
	log     hclog.Logger
	lead    *leader // nil when another agent leads, or nobody
	term    int64   // the newest that is known
	learned time.Time
	name    string      // who leads, as far as is known
	pulse   queue.Pulse // as of the last beat

	stored   uint64          // the newest message that this agent has stored
	takes    uint64          // the number of the last one
	open     map[uint64]bool // those that are not answered
	held     inflight.Table
	advice   queue.Advice        // the last one
	progress map[uint64]Progress // not sent yet, by sequence
	asked    []*question         // in the order of their deadlines
	sweeping bool
	outbox   []settling
	flights  int  // requests with settlements under way
	soon     bool // the outbox will be sent in a moment
	controls api.QueueControls
	odd      map[string]bool // subjects that were warned of

	electing bool
	troubled string // why it could not lead
	tries    int
	closed   bool
}

// question is a request that is not answered.
type question struct {
	slow  bool // looking at a large queue may take its time: silence says nothing of the leader
	until time.Time
	sent  time.Time
	done  func(*Answer) // nil once it was called
}

// settling is one call of Settle.
type settling struct {
	list []queue.Settlement
	done func([]queue.Status)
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
	m := &Member{o: o, w: o.World, log: o.Logger, open: map[uint64]bool{}, odd: map[string]bool{}}
	m.w.After(m.w.Chance(o.Beat/10), m.beat)
	return m
}

// ask sends a request to the leader. done gets nil when there was no answer in time.
func (m *Member) ask(r Request, done func(*Answer), work func()) {
	if m.closed {
		return
	}
	r.Term, r.Boot = m.term, m.o.Boot
	now := m.w.Now()
	q := &question{until: now.Add(m.o.Patience), sent: now, slow: r.Do != nil, done: done}
	for len(m.asked) > 0 && m.asked[0].done == nil {
		m.asked = m.asked[1:]
	}
	m.asked = append(m.asked, q)
	m.sweepLater()
	answer := func(a *Answer, err error) {
		if q.done == nil || m.closed {
			return
		}
		done := q.done
		q.done = nil
		if err != nil || a.State == Gone {
			m.unanswered(q.sent)
			done(nil)
			m.abandon()
			return
		}
		m.heard(a)
		done(a)
	}
	if m.lead != nil {
		r.Near = true
		m.lead.Handle(&r, func(a *Answer) { answer(a, nil) }, work)
		return
	}
	m.w.Ask(&r, answer, work)
}

// heard notes which agent leads.
func (m *Member) heard(a *Answer) {
	if a.Term > m.term {
		m.learn(a.Term)
	}
	m.name = a.Leader
	if m.lead == nil {
		m.tries = 0
	}
}

// learn notes a newer term.
func (m *Member) learn(term int64) {
	m.term, m.learned = term, m.w.Now()
	m.abandon()
	m.work() // this leader does not know who waits
	m.newLeader()
}

// abandon gives up all open requests, because the agent that was asked leads no more.
func (m *Member) abandon() {
	asked := m.asked
	m.asked = nil
	for _, q := range asked {
		if done := q.done; done != nil {
			q.done = nil
			done(nil)
		}
	}
}

func (m *Member) sweepLater() {
	if !m.sweeping {
		m.sweeping = true
		m.w.After(m.o.Patience, m.sweep)
	}
}

// sweep gives up requests that were not answered in time.
func (m *Member) sweep() {
	m.sweeping = false
	if m.closed {
		return
	}
	now, n := m.w.Now(), 0
	for _, q := range m.asked {
		if q.done != nil && q.until.After(now) {
			break
		}
		n++
	}
	late := m.asked[:n:n]
	m.asked = append([]*question(nil), m.asked[n:]...)
	for _, q := range late {
		if done := q.done; done != nil {
			q.done = nil
			if !q.slow {
				m.unanswered(q.sent)
			}
			done(nil)
		}
	}
	if len(m.asked) > 0 && !m.sweeping {
		m.sweeping = true
		m.w.After(max(m.asked[0].until.Sub(m.w.Now()), time.Millisecond), m.sweep)
	}
}

// TakeResult is the result of a take.
type TakeResult struct {
	Taken []queue.Taken
	Jobs  []inflight.Job // their slots, in the same order
	No    uint64         // of the take, for tokens
	Asked time.Time
	State State // Dry also with messages, when there were no more; Wait also when nobody answered
	Tight bool  // a settlement may make room for more
}

// Take asks for messages; t.No and t.After are set here. The answer comes at once. After Dry, Options.Work reports when there is work.
func (m *Member) Take(t Take, done func(TakeResult)) {
	m.takes++
	no, sent := m.takes, m.w.Now()
	m.open[no] = true
	t.No, t.After = no, m.stored
	m.ask(Request{Take: &t, Agent: m.o.Agent}, func(a *Answer) {
		delete(m.open, no)
		r := TakeResult{No: no, Asked: sent, State: Wait}
		// What came late the leader may have given up: the next beat says that it is not here.
		if a != nil && (len(a.Taken) == 0 || m.w.Now().Sub(sent) <= m.o.Definition.AckWait/2 || m.breaks(ruleTrust)) {
			r.State, r.Taken, r.Tight = a.State, a.Taken, a.Tight
			r.Jobs = m.held.Add(journal.Delivery{Boot: m.o.Boot, Take: no}, a.Taken)
			m.advise(a.Advice)
		}
		done(r)
	}, m.work)
}

// Stored notes that this agent has stored a message: whoever was told so finds it, also when the leader has not heard of it yet.
func (m *Member) Stored(seq uint64) { m.stored = max(m.stored, seq) }

func (m *Member) work() {
	if !m.closed && m.o.Work != nil {
		m.o.Work()
	}
}

// advise passes on a change of the leader's advice.
func (m *Member) advise(a queue.Advice) {
	if a != m.advice && m.o.Advised != nil {
		m.advice = a
		m.o.Advised(a)
	}
}

// MaxSettle bounds how many settlements one request to the leader has: with the longest reasons, they fit into one message of NATS.
const MaxSettle = 512

// Settle sends settlements to the leader, at most MaxSettle, and repeats them until there are answers. The list is the member's from now on.
func (m *Member) Settle(list []queue.Settlement, done func([]queue.Status)) {
	for i := range list {
		m.held.Settling(list[i].Seq, list[i].Delivery)
	}
	m.outbox = append(m.outbox, settling{list, done})
	if !m.soon {
		m.soon = true
		m.w.Soon(func() { m.soon = false; m.flush() })
	}
}

// maxFlights bounds how many requests with settlements are under way. What comes meanwhile goes together.
const maxFlights = 4

func (m *Member) flush() {
	if len(m.outbox) == 0 || m.flights >= maxFlights && m.lead == nil || m.closed {
		return
	}
	n, r := 1, Request{Settle: slices.Clip(m.outbox[0].list)}
	for ; n < len(m.outbox) && len(r.Settle)+len(m.outbox[n].list) <= MaxSettle; n++ {
		r.Settle = append(r.Settle, m.outbox[n].list...)
	}
	calls := m.outbox[:n]
	m.outbox = append([]settling(nil), m.outbox[n:]...)
	m.flights++
	m.ask(r, func(a *Answer) {
		m.flights--
		if a == nil || a.State == Wait || len(a.Statuses) != len(r.Settle) {
			for _, c := range calls {
				for i := range c.list {
					c.list[i].Again = true
				}
			}
			m.outbox = append(calls, m.outbox...)
			m.w.After(m.pause(), m.flush)
			return
		}
		for i := range r.Settle {
			m.held.Settled(r.Settle[i].Seq, r.Settle[i].Delivery)
		}
		answers := a.Statuses
		for _, c := range calls {
			c.done(answers[:len(c.list)])
			answers = answers[len(c.list):]
		}
		m.flush()
	}, nil)
}

// pause is how long to wait before asking again.
func (m *Member) pause() time.Duration {
	return m.o.Beat/100 + m.w.Chance(m.o.Beat/50)
}

// Adopt lets this agent speak for a delivery that was made by another run of an agent. The token stays good.
func (m *Member) Adopt(seq uint64, token journal.Delivery, done func(queue.Status)) {
	m.takes++
	no := m.takes
	m.open[no] = true // until there is an answer: the leader may have agreed, and only the answer was lost
	m.adopt(&Adopt{Seq: seq, Token: token, No: no}, done)
}

func (m *Member) adopt(r *Adopt, done func(queue.Status)) {
	m.ask(Request{Adopt: r}, func(a *Answer) {
		if a == nil || a.State == Wait {
			m.w.After(m.pause(), func() { m.adopt(r, done) })
			return
		}
		delete(m.open, r.No)
		if a.Statuses[0] == queue.OK {
			m.held.Adopt(r.Seq, r.Token, r.No)
		}
		done(a.Statuses[0])
	}, nil)
}

// Do asks for something that operators or publishers want. done gets nil when nobody answered.
func (m *Member) Do(d Do, done func(*Answer)) {
	if m.closed {
		done(nil)
		return
	}
	m.ask(Request{Do: &d}, func(a *Answer) {
		if a != nil && a.State == Wait {
			a = nil
		}
		done(a)
	}, nil)
}

// Control sets the operators' pauses and weights. The member applies them while it leads.
func (m *Member) Control(set api.QueueControls) {
	m.controls = set
	if m.lead != nil && m.lead.q != nil {
		m.lead.q.Control(set)
		m.lead.pump()
	}
}

// Define changes the definition that is in force.
func (m *Member) Define(def config.Queue) {
	m.o.Definition = def
	if m.lead != nil && m.lead.q != nil {
		m.lead.define(def)
	}
}

// beatHeld bounds how many messages a beat names: the server refuses what is larger than 1 MiB, and who gets no answer wants to lead.
const beatHeld = 10_000

// beat tells the leader once a second that this agent lives, and which messages its apps have.
func (m *Member) beat() {
	if m.closed {
		return
	}
	m.w.After(m.o.Beat, m.beat)
	b := &queue.Beat{Boot: m.o.Boot, Open: m.takes + 1}
	for no := range m.open {
		b.Open = min(b.Open, no)
	}
	if m.breaks(ruleOpen) {
		b.Open = m.takes + 1
	}
	var all bool
	if b.Held, all = m.held.Holdings(beatHeld); !all {
		b.Open = 0 // so that none is taken for lost
	}
	m.ask(Request{Beat: b, Agent: m.o.Agent}, func(a *Answer) {
		if a == nil || a.State == Wait {
			m.advise(queue.NoAdvice)
			return
		}
		m.advise(a.Advice)
		if a.Pulse != nil {
			m.pulse = *a.Pulse
		}
		revoked := m.held.Revoke(a.Revoked)
		if len(revoked) > 0 && m.o.Revoked != nil {
			m.o.Revoked(revoked)
		}
		if a.Work && !m.breaks(ruleSweep) {
			m.work()
		}
	}, m.work)
}

// Leads reports whether this agent leads the queue.
func (m *Member) Leads() bool { return m.lead != nil && m.lead.ready }

// Leader returns the id of the agent that leads, as far as is known; "" when nobody does.
func (m *Member) Leader() string { return m.name }

// Close ends the member. If it leads, another one can at once. What it still waits for is not answered any more. done is called
// when the others know.
func (m *Member) Close(done func()) {
	m.flush() // what apps have said is not lost
	m.closed = true
	end := func() {
		m.abandon() // nobody waits for ever
		done()
	}
	if m.lead == nil {
		end()
		return
	}
	m.lead.resign(end)
}
