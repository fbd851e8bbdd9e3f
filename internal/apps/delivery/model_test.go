package delivery

import (
	"cmp"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// TestBookAgainstAModel plays random programs of everything that can happen to a book, in a bubble with its own clock,
// against a model that is a plain list. The leader's outcomes come when the program says so. After each step everything
// that an app, an owner or the leader can see must be what the model says.
func TestBookAgainstAModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rapid.Check(struct{ testing.TB }{t}, func(rt *rapid.T) {
			m := newModel(rt)
			defer m.close()
			rt.Repeat(map[string]func(*rapid.T){
				"hand":      m.hand,
				"written":   m.written,
				"unwritten": m.unwritten,
				"settle":    m.settle,
				"finish":    m.finish,
				"giveBack":  m.giveBack,
				"sleep":     m.sleep,
				"session":   m.session,
				"end":       m.end,
				"lose":      m.loseOne,
				"returnAll": m.returnAll,
				"":          m.check,
			})
		})
	})
}

type modelDelivery struct {
	token       string
	d           Delivery
	m           *broker.Message
	state       string // live, finishing, returning, settled, expired
	writing     bool
	written     bool
	lease       time.Duration
	deadline    time.Time
	session     *modelSession
	accompanied bool
	asked       []*modelSettlement // settlements that wait for the outcome, the first is being carried out
}

type modelSettlement struct {
	want api.Status // "" as long as it must not be answered
	got  api.Status
}

type modelSession struct {
	process  string
	stopping bool
	outlived *bool // of its process
	s        *Session
	ended    bool
}

type modelReturn struct {
	d    *modelDelivery // nil if nobody waits for the outcome
	lost *modelDelivery // without its app's word
	m    *broker.Message
	how  queue.Settlement
}

type model struct {
	f *fakeBroker
	b *Book
	o *fakeOwner

	all      []*modelDelivery
	sessions []*modelSession
	acks     [][]*modelDelivery // in the order in which the leader was asked
	returns  []modelReturn      // all, in order
	answered int                // how many of returns have an outcome
	asked    []*modelSettlement
	handed   int
	closed   int
	leaving  bool // the agent goes away: nothing that is lost counts
}

func newModel(rt *rapid.T) *model {
	f := &fakeBroker{manual: true}
	return &model{f: f, b: New(f), o: &fakeOwner{}}
}

func (m *model) close() {
	for m.f.finish(api.StatusOK) || m.f.giveBack(api.StatusOK) {
	}
	m.b.Close()
	synctest.Wait()
}

// back notes what goes back for one cause.
func (m *model) back(rs []modelReturn) {
	slices.SortStableFunc(rs, func(x, y modelReturn) int { return cmp.Compare(x.m.Seq, y.m.Seq) })
	m.returns = append(m.returns, rs...)
}

func (m *model) lose(d *modelDelivery) modelReturn {
	d.state = "expired"
	r := modelReturn{lost: d, m: d.m, how: queue.Settlement{Result: queue.Unused}}
	if d.written {
		r.how.Result = queue.Lost
	}
	return r
}

// expire ends the leases that are over by now.
func (m *model) expire() {
	var due []*modelDelivery
	for _, d := range m.all {
		if d.state == "live" && !d.deadline.After(time.Now()) {
			due = append(due, d)
		}
	}
	// Each instant is one cause.
	slices.SortStableFunc(due, func(x, y *modelDelivery) int {
		return cmp.Or(x.deadline.Compare(y.deadline), cmp.Compare(x.m.Seq, y.m.Seq))
	})
	for _, d := range due {
		m.markMayStillRun(d)
	}
}

func (m *model) pick(rt *rapid.T, keep func(*modelDelivery) bool) *modelDelivery {
	var fit []*modelDelivery
	for _, d := range m.all {
		if keep(d) {
			fit = append(fit, d)
		}
	}
	if len(fit) == 0 {
		rt.Skip()
	}
	return rapid.SampledFrom(fit).Draw(rt, "delivery")
}

func (m *model) hand(rt *rapid.T) {
	n := rapid.IntRange(1, 4).Draw(rt, "n")
	lease := time.Duration(rapid.IntRange(1, 40).Draw(rt, "lease")) * time.Second
	var s *modelSession
	var session *Session
	if len(m.sessions) > 0 && rapid.Bool().Draw(rt, "in a session") {
		s = rapid.SampledFrom(m.sessions).Draw(rt, "session")
		session = s.s
	}
	msgs := messages("q", uint64(m.handed+1), n)
	m.handed += n
	slices.Reverse(msgs)
	ds, err := m.b.Hand(m.o, msgs, lease, session)
	if s != nil && s.ended {
		if !errors.Is(err, ErrSessionEnded) {
			rt.Fatalf("Hand to an ended session: %v", err)
		}
		var rs []modelReturn
		for _, x := range msgs {
			rs = append(rs, modelReturn{m: x, how: queue.Settlement{Result: queue.Unused}})
		}
		m.back(rs)
		return
	}
	if err != nil || len(ds) != n {
		rt.Fatalf("Hand: %d of %d, %v", len(ds), n, err)
	}
	for i, d := range ds {
		m.all = append(m.all, &modelDelivery{
			token: d.Token, d: d, m: msgs[i], state: "live", writing: true, lease: lease, deadline: time.Now().Add(lease), session: s,
		})
	}
}

func (m *model) written(rt *rapid.T) {
	d := m.pick(rt, func(d *modelDelivery) bool { return !d.written })
	m.b.Written([]Delivery{d.d})
	d.writing, d.written = false, !m.leaving
	if d.orphaned() {
		m.back([]modelReturn{m.crash(d)})
	}
}

// orphaned tells that its session ended while nobody knew yet whether its app got it.
func (d *modelDelivery) orphaned() bool {
	return d.state == "live" && d.session != nil && d.session.ended
}

func (m *model) unwritten(rt *rapid.T) {
	d := m.pick(rt, func(d *modelDelivery) bool { return !d.written })
	m.b.Unwritten([]Delivery{d.d})
	d.writing = false
	if d.state == "live" {
		m.back([]modelReturn{m.lose(d)})
	}
}

func (m *model) settle(rt *rapid.T) {
	n := rapid.IntRange(1, 3).Draw(rt, "list")
	var list []api.Settlement
	var asks []*modelSettlement
	var acks []*modelDelivery
	var returns []modelReturn
	for range n {
		d := m.pick(rt, func(*modelDelivery) bool { return true })
		s := api.Settlement{Token: d.token, Result: rapid.SampledFrom([]api.Result{api.Ack, api.Nack, api.Reject, api.Extend}).Draw(rt, "result")}
		if s.Result == api.Nack && rapid.Bool().Draw(rt, "at once") {
			s.Delay = "0s"
		}
		a := &modelSettlement{}
		list, asks = append(list, s), append(asks, a)
		switch {
		case d.orphaned():
			d.written = !m.leaving
			a.want = api.StatusExpired
			returns = append(returns, m.crash(d))
		case d.state == "settled":
			a.want = api.StatusAlreadySettled
		case d.state == "expired":
			a.want = api.StatusExpired
		case d.state == "left to others": // such a token says nothing to their leader
			a.want = api.StatusUnknown
		case d.state == "finishing" || d.state == "returning":
			d.asked = append(d.asked, a)
		case s.Result == api.Ack:
			d.state, d.asked = "finishing", []*modelSettlement{a}
			acks = append(acks, d)
		default:
			returns = append(returns, m.settleLive(d, s, a)...)
		}
	}
	m.back(returns)
	if len(acks) > 0 {
		m.acks = append(m.acks, acks)
	}
	m.asked = append(m.asked, asks...)
	go func() {
		for i, r := range settleAll(m.b, list) {
			asks[i].got = r.Status
		}
	}()
	synctest.Wait()
}

func (m *model) settleLive(d *modelDelivery, s api.Settlement, a *modelSettlement) []modelReturn {
	if s.Result == api.Extend {
		d.deadline = time.Now().Add(d.lease)
		a.want = api.StatusOK
		return nil
	}
	r := modelReturn{d: d, m: d.m, how: queue.Settlement{Result: queue.Result(s.Result), Delay: queue.Backoff}}
	if s.Delay != "" {
		r.how.Delay = 0
	}
	d.state, d.asked = "returning", []*modelSettlement{a}
	return []modelReturn{r}
}

func (d *modelDelivery) end(state string, first, others api.Status) {
	d.state = state
	for i, a := range d.asked {
		a.want = others
		if i == 0 {
			a.want = first
		}
	}
	d.asked = nil
}

func (m *model) finish(rt *rapid.T) {
	if len(m.acks) == 0 {
		rt.Skip()
	}
	acks := m.acks[0]
	m.acks = m.acks[1:]
	var outcomes []api.Status
	for _, d := range acks {
		o := rapid.SampledFrom([]api.Status{api.StatusOK, api.StatusAlreadySettled, api.StatusExpired}).Draw(rt, "outcome")
		outcomes = append(outcomes, o)
		switch o {
		case api.StatusOK:
			d.end("settled", api.StatusOK, api.StatusAlreadySettled)
		case api.StatusAlreadySettled:
			d.end("settled", api.StatusAlreadySettled, api.StatusAlreadySettled)
		default:
			d.end("expired", api.StatusExpired, api.StatusExpired)
		}
	}
	m.closed += len(acks)
	if !m.f.finish(outcomes...) {
		rt.Fatalf("the leader was not asked to finish %s", acks[0].token)
	}
}

func (m *model) giveBack(rt *rapid.T) {
	if m.answered == len(m.returns) {
		rt.Skip()
	}
	st := api.StatusOK
	if rapid.Bool().Draw(rt, "somebody else has it") {
		st = api.StatusExpired
	}
	if !m.f.giveBack(st) {
		rt.Fatalf("the leader was not asked to take %d back", m.returns[m.answered].m.Seq)
	}
	d, lost := m.returns[m.answered].d, m.returns[m.answered].lost
	m.answered++
	m.closed++
	switch {
	case lost != nil && st == api.StatusExpired:
		lost.state = "left to others"
	case d == nil:
	case st == api.StatusOK:
		d.end("settled", api.StatusOK, api.StatusAlreadySettled)
	default:
		d.end("expired", api.StatusExpired, api.StatusExpired)
	}
}

// loseOne has the leader say that a message is somebody else's.
func (m *model) loseOne(rt *rapid.T) {
	d := m.pick(rt, func(*modelDelivery) bool { return true })
	m.b.Lose("q", []queue.Holding{{Seq: d.m.Seq}})
	if d.state == "live" {
		m.markMayStillRun(d)
	}
}

// markMayStillRun loses a delivery whose handler may go on.
func (m *model) markMayStillRun(d *modelDelivery) {
	if d.written && d.session != nil {
		*d.session.outlived = true
	}
	m.back([]modelReturn{m.lose(d)})
}

func (m *model) sleep(rt *rapid.T) {
	// Odd milliseconds, so that a step never falls on a deadline to be.
	time.Sleep(time.Duration(rapid.IntRange(1, 15_000).Draw(rt, "ms"))*time.Millisecond + time.Microsecond)
	synctest.Wait()
	m.expire()
}

func (m *model) session(rt *rapid.T) {
	process := rapid.SampledFrom([]string{"", "p", "q"}).Draw(rt, "process")
	s := &modelSession{s: m.b.OpenSession(process), process: process, outlived: new(bool)}
	for _, o := range m.sessions {
		if process != "" && o.process == process && !o.ended {
			s.outlived = o.outlived
		}
	}
	m.sessions = append(m.sessions, s)
}

func (m *model) end(rt *rapid.T) {
	if len(m.sessions) == 0 {
		rt.Skip()
	}
	s := rapid.SampledFrom(m.sessions).Draw(rt, "session")
	if !s.ended && rapid.Bool().Draw(rt, "announced") {
		m.b.Stopping(s.s)
		s.stopping = true
	}
	m.b.End(s.s)
	running := slices.DeleteFunc(slices.Clone(m.all), func(d *modelDelivery) bool {
		o := d.session
		return d.state != "live" || o == nil || s.ended || o.ended || o != s && (s.process == "" || o.process != s.process)
	})
	for _, d := range running {
		d.accompanied = d.accompanied || len(running) > 1 || *s.outlived
	}
	s.ended = true
	var rs []modelReturn
	for _, d := range m.all {
		if d.session != s {
			continue
		}
		switch {
		case d.state != "live":
		case d.writing:
			if latest := time.Now().Add(time.Second); latest.Before(d.deadline) {
				d.deadline = latest
			}
		default:
			rs = append(rs, m.crash(d))
		}
	}
	m.back(rs)
}

func (m *model) returnAll(rt *rapid.T) {
	if rapid.IntRange(0, 9).Draw(rt, "rarely") > 0 {
		rt.Skip()
	}
	m.b.ReturnAll()
	m.leaving = true
	var rs []modelReturn
	for _, d := range m.all {
		if d.state != "live" {
			continue
		}
		r := m.lose(d)
		if d.written {
			r.how.Stop = queue.AgentStop
		}
		rs = append(rs, r)
	}
	m.back(rs)
}

func (m *model) check(rt *rapid.T) {
	synctest.Wait()
	for i, a := range m.asked {
		// A list is answered as a whole: until then nothing of it is known.
		if a.got != "" && a.got != a.want {
			rt.Fatalf("settlement %d was answered %q, want %q", i, a.got, a.want)
		}
	}
	if len(m.acks) == 0 && m.answered == len(m.returns) {
		for i, a := range m.asked {
			if a.got == "" {
				rt.Fatalf("settlement %d was never answered, want %q", i, a.want)
			}
		}
	}
	got := m.f.gaveBack()
	if len(got) != len(m.returns) {
		rt.Fatalf("%d messages were given back, want %d: %s", len(got), len(m.returns), describe(got))
	}
	for i, r := range m.returns {
		how := got[i].how
		how.Reason = ""
		if got[i].m != r.m || how != r.how {
			rt.Fatalf("return %d: %d %+v, want %d %+v", i, got[i].m.Seq, how, r.m.Seq, r.how)
		}
	}
	if m.o.slots() != m.closed || m.b.InFlight() != m.handed-m.closed {
		rt.Fatalf("%d slots released and %d in flight, want %d and %d", m.o.slots(), m.b.InFlight(), m.closed, m.handed-m.closed)
	}
	isLive := 0
	for _, d := range m.all {
		if d.state == "live" || d.state == "finishing" {
			isLive++
		}
	}
	if s := m.b.Stats(); s.Live != isLive {
		rt.Fatalf("%d live, want %d", s.Live, isLive)
	}
}

// crash loses a delivery with its session.
func (m *model) crash(d *modelDelivery) modelReturn {
	r := m.lose(d)
	if d.written && d.session.stopping {
		r.how.Stop = queue.WorkerStop
	} else if d.written {
		if r.how.Crashed, r.how.Witness = true, queue.SawNobody; d.accompanied {
			r.how.Witness = queue.SawOthers
		}
	}
	return r
}
