package leader

import (
	"container/heap"
	"math/rand"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// fixture is a simulation without faults or apps, which a test directs. Its first agent leads.
type fixture struct {
	*sim
	t *testing.T
}

func emptyFixture(t *testing.T) fixture {
	s := &sim{r: rand.New(rand.NewSource(1)), w: faultProfile{simTiming: real, only: "none"}}
	s.def, s.check = s.w.definition(), newCheck(s)
	s.srv = newServer(s)
	return fixture{s, t}
}

func newFixture(t *testing.T, agents int) fixture {
	s := emptyFixture(t)
	s.start(0)
	s.run(sec)
	for i := 1; i < agents; i++ {
		s.start(i)
	}
	s.run(sec)
	return s
}

func (s fixture) step() {
	e := heap.Pop(&s.q).(event)
	s.now = e.at
	e.f()
}

// until plays until a condition holds, and returns how long that took.
func (s fixture) until(what string, holds func() bool) time.Duration {
	s.t.Helper()
	began := s.now
	for !holds() {
		s.step()
		if len(s.check.fails) > 0 || s.now > began+2*time.Minute {
			s.t.Fatalf("waiting until %s: %v", what, s.check.fails)
		}
	}
	return s.now - began
}

func (s fixture) run(d time.Duration) {
	s.t.Helper()
	over := false
	s.at(s.now+d, func() { over = true })
	s.until("time has passed", func() bool { return over })
}

func (s fixture) store(n int, line string) {
	for range n {
		s.srv.store(line)
	}
	s.run(100 * ms)
}

func (s fixture) take(a *simAgent, t Take) (r TakeResult, took time.Duration) {
	a.member.Take(t, func(got TakeResult) { r = got })
	took = s.until("a take is answered", func() bool { return r.No > 0 })
	return r, took
}

// hold takes n messages, and returns settlements for them.
func (s fixture) hold(a *simAgent, n int, result queue.Result) (list []queue.Settlement) {
	for turn := 0; len(list) < n; turn = testloop.Next(turn) {
		r, _ := s.take(a, Take{Max: n - len(list)})
		for _, m := range r.Taken {
			m.Content.(*jobRecord).acked = result == queue.Ack
			list = append(list, queue.Settlement{Seq: m.Seq, Boot: a.boot, Take: r.No, Result: result})
		}
	}
	return list
}

// slowLevelWorld is a World whose reads of one level, and dead letters, take long.
type slowLevelWorld struct {
	World
	level string
	err   error
}

func (w *slowLevelWorld) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	switch {
	case w.err != nil:
		w.After(ms, func() { done(nil, false, w.err) })
	case w.level != "" && journal.Covers(w.level, r.Filter):
		w.After(20*sec, func() { w.World.Read(r, done) })
	default:
		w.World.Read(r, done)
	}
}

func (w *slowLevelWorld) DeadLetter(m *queue.Message, given journal.Returned, urgent bool, done func(error)) {
	w.After(sec, func() { w.World.DeadLetter(m, given, urgent, done) })
}

func (s fixture) slowDown(level string) *slowLevelWorld {
	l := s.leading().member.lead
	w := &slowLevelWorld{World: s.leading(), level: level}
	l.w = monitoredWorld{w, l}
	return w
}

func TestAFloodDelaysNoUrgentJobAndCostsNoLeader(t *testing.T) {
	s := newFixture(t, 2)
	s.slowDown("p1.>")
	s.store(100, "p1.k1")
	for s.now < 10*sec {
		if r, _ := s.take(s.agents[1], Take{Max: 64}); r.State != "" {
			t.Fatalf("while the leader reads, a take is answered %q", r.State)
		}
	}
	s.store(1, "p0.k2")
	if r, took := s.take(s.agents[1], Take{Max: 64}); len(r.Taken) != 1 || took > 50*ms || s.check.terms != 1 {
		t.Errorf("%d jobs after %v, in term number %d", len(r.Taken), took, s.check.terms)
	}
}

func TestAcksPassDeadLetters(t *testing.T) {
	for who := range 2 {
		s := newFixture(t, 2)
		s.slowDown("")
		s.store(201, "p0.k1")
		a := s.agents[who]
		ack := s.hold(a, 1, queue.Ack)
		for _, reject := range s.hold(a, 200, queue.Reject) {
			a.member.Settle([]queue.Settlement{reject}, func([]queue.Status) {})
			s.run(ms)
		}
		var status queue.Status
		a.member.Settle(ack, func(all []queue.Status) { status = all[0] })
		if took := s.until("the ack is answered", func() bool { return status == queue.OK }); took > 50*ms {
			t.Errorf("the ack of agent %d took %v", who, took)
		}
	}
}

// failingDeadLetterWorld is a World in which a dead letter fails once.
type failingDeadLetterWorld struct {
	World
	err error
}

func (w *failingDeadLetterWorld) DeadLetter(m *queue.Message, given journal.Returned, urgent bool, done func(error)) {
	if err := w.err; err != nil {
		w.err = nil
		w.After(ms, func() { done(err) })
		return
	}
	w.World.DeadLetter(m, given, urgent, done)
}

func TestOnlyARefusedDeadLetterFailsItsReject(t *testing.T) {
	for err, want := range map[error]queue.Status{errGraves: queue.Unavailable, ErrUnanswered: queue.OK} {
		for who := range 2 {
			s := newFixture(t, 2)
			l := s.leading().member.lead
			l.w = monitoredWorld{&failingDeadLetterWorld{s.leading(), err}, l}
			s.store(1, "p0.k1")
			a := s.agents[who]
			var status queue.Status
			a.member.Settle(s.hold(a, 1, queue.Reject), func(all []queue.Status) { status = all[0] })
			s.until("the reject is answered", func() bool { return status != "" })
			if status != want {
				t.Errorf("%v: agent %d heard %s, want %s", err, who, status, want)
			}
			s.until("the dead letter is stored", func() bool { return len(s.srv.dead) == 1 })
		}
	}
}

func TestRevocationsArePushed(t *testing.T) {
	s := newFixture(t, 2)
	for i := range 6 {
		a, told := s.agents[i%2], false
		a.member.o.Revoked = func([]queue.Holding) { told = true }
		s.store(1, "p0.k1")
		s.hold(a, 1, queue.Ack)
		s.check.all[i].cancelled = true
		s.agents[0].member.Do(Do{Purge: &Purge{Cancel: true}}, func(*Answer) {})
		if took := s.until("the holder is told", func() bool { return told }); took > 50*ms {
			t.Errorf("%s was told after %v", a.boot, took)
		}
	}
}

func TestALostMessageDelaysOneTakeOnly(t *testing.T) {
	s := newFixture(t, 2)
	s.agents[1].member.Stored(1000)
	_, first := s.take(s.agents[1], Take{Max: 1})
	_, second := s.take(s.agents[1], Take{Max: 1})
	if wait := s.leading().member.lead.noticeTimeout(); first < wait || second >= wait/2 {
		t.Errorf("the takes took %v and %v", first, second)
	}
}

func TestEveryAgentReportsTheLeadersProblem(t *testing.T) {
	s := newFixture(t, 2)
	problems := map[string]string{}
	s.agents[1].member.o.Problem = func(reason, message string) { problems[reason] = message }
	w := s.slowDown("")
	w.err = errSilence
	s.store(10, "p0.k1")
	s.until("the problem is reported", func() bool { return problems["stream_read"] != "" })
	s.run(10 * sec)
	if pause := s.leading().member.retryDelay(); pause < sec/2 {
		t.Errorf("it still retries every %v", pause)
	}
	w.err = nil
	s.until("the problem is over", func() bool { return problems["stream_read"] == "" })
}

// countingWorld is a World that counts the takes that leave the agent.
type countingWorld struct {
	World
	takes int
}

func (w *countingWorld) Ask(r *Request, done func(*Answer, error), work func()) {
	if r.Take != nil {
		w.takes++
	}
	w.World.Ask(r, done, work)
}

func TestAnIdleMemberStopsPolling(t *testing.T) {
	s := newFixture(t, 2)
	a := s.agents[1]
	w := &countingWorld{World: a}
	a.member.w = w
	for range 80 {
		s.take(a, Take{Max: 1})
		s.run(250 * ms)
	}
	s.store(1, "p0.k1")
	if r, _ := s.take(a, Take{Max: 1}); len(r.Taken) != 1 || w.takes > 12 {
		t.Errorf("%d jobs after %d requests", len(r.Taken), w.takes)
	}
}

// Fifty queues are fifty simulations in step, whose agents share their balances.
func TestLeadershipSpreads(t *testing.T) {
	balances := make([]Balance, 3)
	var scenes []fixture
	for seed := range int64(50) {
		s := emptyFixture(t)
		s.r = rand.New(rand.NewSource(seed))
		for i := range balances {
			s.start(i)
			s.agents[i].member.o.Balance = &balances[i]
			s.agents[i].member.Define(s.def)
			s.run(sec)
		}
		scenes = append(scenes, s)
	}
	for scenes[0].now < 45*sec {
		for _, s := range scenes {
			s.run(20 * ms)
		}
	}
	for i := range balances {
		if n := balances[i].Add(0); n < 14 || n > 19 {
			t.Errorf("agent %d leads %d queues", i, n)
		}
	}
	for i, s := range scenes {
		s.run(30 * sec)
		if s.check.terms > 2 {
			t.Errorf("queue %d has had %d leaders", i, s.check.terms)
		}
	}
}

// A publisher can reuse the sequences of a restored stream, and pass its old end, before the leader looks at it again.
func TestARestoreBetweenTwoLooks(t *testing.T) {
	s := newFixture(t, 1)
	a := s.agents[0]
	s.store(1, "p0.k1")
	s.hold(a, 1, queue.Nack)
	s.srv.syncQ()
	s.store(5, "p0.k1")
	a.member.Settle(s.hold(a, 5, queue.Ack)[:2], func([]queue.Status) {})
	s.run(100 * ms)
	s.srv.syncedQ()
	s.store(8, "p0.k1")
	s.until("a new term serves", func() bool { return s.check.terms == 2 && a.member.Leads() })
	if r, _ := s.take(a, Take{Max: 1}); len(r.Taken) != 1 || r.Taken[0].Seq != 2 {
		t.Errorf("the first job that reuses a sequence is not next: %+v", r)
	}
}

func TestAnIdleLeaderHearsOfItsSuccessor(t *testing.T) {
	s := newFixture(t, 2)
	old, next := s.agents[0], s.agents[1]
	next.cut[core][in] = s.now + time.Hour // it hears no answers, so it takes over; what it sends arrives
	s.until("the other agent leads", next.member.Leads)
	if s.run(10 * ms); old.member.Leads() {
		t.Error("both lead")
	}
}
