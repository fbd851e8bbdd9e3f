package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// fleet is workers, each with a session at an agent of its own, on a simulated clock. New leaders know only what was journalled.
type fleet struct {
	*stream
	workers  []*session
	replica  *journal.State
	length   func(Taken) time.Duration
	outcome  func(Taken) Settlement // Crashed ends the whole session
	started  func(Taken)
	naive    bool                // sessions claim to be empty, and to have had one job when they crash
	restart  time.Duration       // of a worker that has crashed
	emptying map[string]*session // by boot
	crashes  int
	useful   map[string]time.Duration // of the jobs that were acked
	used     map[string]time.Duration
	acked    map[string]int
	dead     map[string]int
}

type session struct {
	boot    string
	slots   int
	jobs    []handling
	company Company
	back    time.Time // from its last crash
}

type handling struct {
	Taken
	token       journal.Delivery
	began, ends time.Time
}

const fleetStep = 10 * time.Millisecond

func newFleet(t tb, def config.Queue, workers, slots int) *fleet {
	f := &fleet{
		stream: newStream(t, def), replica: journal.NewState(), used: map[string]time.Duration{}, acked: map[string]int{}, dead: map[string]int{},
		restart: 200 * time.Millisecond, emptying: map[string]*session{}, useful: map[string]time.Duration{},
		length: func(Taken) time.Duration { return 5 * fleetStep }, outcome: poisonCrashes, started: func(Taken) {},
	}
	for i := range workers {
		f.workers = append(f.workers, &session{boot: fmt.Sprint("w", i), slots: slots, company: Company{Slots: slots}})
	}
	return f
}

func poisonCrashes(m Taken) Settlement {
	if m.Key == "poison" {
		return Settlement{Result: Lost, Crashed: true}
	}
	return Settlement{Result: Ack}
}

// failover has another leader begin from the encoded records and a snapshot of them.
func (f *fleet) failover() {
	record, err := journal.Decode((&journal.Record{Ops: takeAndReset(&f.effects().Ops)}).Encode(nil))
	if err != nil {
		f.t.Fatal(err)
	}
	for i := range record.Ops {
		f.replica.Apply(&record.Ops[i])
	}
	state, err := journal.DecodeState(f.replica.Encode())
	if err != nil {
		f.t.Fatal(err)
	}
	f.q, f.kept = New(f.q.def, state, f.now, f.q.assigned), Effects{}
	f.list()
}

// drains reports whether a worker is the one that its agent empties.
func (f *fleet) drains(w *session) bool {
	if f.q.Advise(f.now, w.boot) != Drain {
		delete(f.emptying, w.boot)
		return false
	}
	if f.emptying[w.boot] == nil {
		f.emptying[w.boot] = w
	}
	return f.emptying[w.boot] == w
}

func (f *fleet) run(d time.Duration) {
	for range d / fleetStep {
		f.now = f.now.Add(fleetStep)
		for _, w := range f.workers {
			f.q.Heard(f.now, w.boot)
			f.work(w)
			f.pull(w)
		}
		if f.now.Nanosecond() == 0 {
			f.q.GiveUp(f.now)
		}
		for _, seq := range takeAndReset(&f.effects().GivenUp) {
			f.dead[AddressOf(&f.q.def, f.q.jobs.SubjectOf(seq)).Key]++
			f.q.DeadLettered(seq)
		}
	}
}

func (f *fleet) work(w *session) {
	var crashed *Settlement
	w.jobs = slices.DeleteFunc(w.jobs, func(h handling) bool {
		if f.used[h.Key] += fleetStep; h.ends.After(f.now) || crashed != nil {
			return false
		}
		how := f.outcome(h.Taken)
		if how.Crashed {
			crashed = &how
			return false
		}
		f.end(w, h, how)
		return true
	})
	if crashed != nil {
		f.kill(w, *crashed)
	}
}

func (f *fleet) end(w *session, h handling, how Settlement) {
	how.Seq, how.Delivery = h.Seq, h.token
	w.company.Leave(h.Risk())
	if f.q.Settle(f.now, &how) == OK && how.Result == Ack {
		f.acked[h.Key]++
		f.useful[h.Key] += f.now.Sub(h.began)
	}
}

// kill ends a worker with all its jobs.
func (f *fleet) kill(w *session, how Settlement) {
	if how.Witness = SawOthers; len(w.jobs) == 1 || f.naive {
		how.Witness = SawNobody
	}
	for _, h := range w.jobs {
		f.end(w, h, how)
	}
	f.crashes++
	w.jobs, w.back = nil, f.now.Add(f.restart)
}

func (f *fleet) pull(w *session) {
	for len(w.jobs) < w.slots && !w.back.After(f.now) {
		f.take++
		taker := Taker{Boot: w.boot, Take: f.take}
		switch {
		case len(w.jobs) == 0 || f.naive:
		case w.company.Exclusive() || f.drains(w):
			return
		default:
			taker.Accepts = w.company.Accepts()
		}
		accepts := taker.Accepts
		f.fill()
		m, ok := f.q.Next(f.now, &taker)
		switch {
		case !ok && !f.q.HasWorkFor(f.now, accepts):
			return
		case !ok:
		case !accepts.Allows(m.Isolation) || m.MaxAttempts > 0 && m.Attempt > m.MaxAttempts:
			f.t.Fatalf("a take that accepts %d got %+v", accepts, m)
		default:
			f.started(m)
			w.company.add(m.Risk(), 1)
			w.jobs = append(w.jobs, handling{m, taker.Delivery, f.now, f.now.Add(f.length(m))})
		}
	}
}

// running counts the jobs that handlers have.
func (f *fleet) running(match func(Taken) bool) (n int) {
	for _, w := range f.workers {
		for _, h := range w.jobs {
			if match(h.Taken) {
				n++
			}
		}
	}
	return n
}

func randomDefinition(random *rand.Rand) config.Queue {
	def := fair(2)
	def.FairShare = []config.FairShare{{}, {Enabled: true}, {Enabled: true, By: config.ShareByTime}, {Enabled: true, By: config.ShareByCost}}[random.IntN(4)]
	def.Retry = config.Retry{MaxAttempts: 3 + random.IntN(3), Backoff: []time.Duration{100 * time.Millisecond}, Jitter: 0.5}
	def.StarvationGuard = 3 * random.IntN(2)
	switch random.IntN(5) {
	case 0:
		def.OrderedKeys = true
	case 1:
		def.ConcurrencyPerKey = 2
	case 2:
		def.Plans = map[string]config.Plan{"default": {CostRate: config.CostRate{Cost: 5, Per: time.Second}}}
	}
	if random.IntN(2) == 0 {
		def.Limits.InFlight, def.Limits.Headroom = 6, random.IntN(3)
	}
	if random.IntN(3) == 0 {
		def.Limits.Rate = config.Rate{Starts: 30, Per: time.Second}
	}
	return def
}

// runRandomFaults runs 20 jobs that crash their worker among 200 others, which may snooze, fail or be cancelled, under random settings and
// changes of leader. It checks every limit at every start, as handlers see it.
func runRandomFaults(t *testing.T, seed uint64, prepare func(*fleet)) *fleet {
	random := rand.New(rand.NewPCG(seed, 2))
	def := randomDefinition(random)
	f := newFleet(t, def, 1+random.IntN(5), 1+random.IntN(10))
	prepare(f)
	for _, i := range random.Perm(220) {
		key := fmt.Sprint("t", i%9)
		if i < 20 {
			key = "poison"
		}
		f.publish(fmt.Sprintf("p%d.%s", random.IntN(2), key))
	}
	snoozed, newest := map[string]time.Time{}, map[string]uint64{}
	var starts []time.Time
	f.length = func(Taken) time.Duration { return time.Duration(1+random.IntN(20)) * fleetStep }
	f.outcome = func(m Taken) Settlement {
		switch luck := random.IntN(20); {
		case m.Key == "poison":
		case luck == 0:
			snoozed[m.Key] = f.now.Add(time.Second)
			return Settlement{Result: Snooze, Delay: time.Second, WholeKey: true}
		case luck < 3 && m.Attempt == 1:
			return Settlement{Result: Nack, Delay: Backoff}
		}
		return poisonCrashes(m)
	}
	f.started = func(m Taken) {
		own, all := f.running(func(o Taken) bool { return o.Key == m.Key }), f.running(func(Taken) bool { return true })
		low, rate := f.running(func(o Taken) bool { return o.Level > 0 }), def.Limits.Rate.Starts
		for rule, broken := range map[string]bool{
			"snooze":    snoozed[m.Key].After(f.now),
			"order":     def.OrderedKeys && (own > 0 || m.Seq < newest[m.Line]),
			"cap":       def.ConcurrencyPerKey > 0 && own >= def.ConcurrencyPerKey,
			"in_flight": def.Limits.InFlight > 0 && all >= def.Limits.InFlight,
			"headroom":  def.Limits.Headroom > 0 && m.Level > 0 && low >= def.Limits.InFlight-def.Limits.Headroom,
			"rate":      rate > 0 && len(starts) >= rate && f.now.Sub(starts[len(starts)-rate]) <= time.Second,
		} {
			if broken {
				t.Fatalf("seed %d: the start of %d breaks the rule %s", seed, m.Seq, rule)
			}
		}
		starts, newest[m.Line] = append(starts, f.now), m.Seq
		if m.Key != "poison" && random.IntN(30) == 0 {
			f.q.Cancel(m.Message)
		}
	}
	for f.q.state.Finished.Floor() <= f.last || f.q.jobs.InFlight() > 0 {
		if f.run(time.Duration(random.IntN(100)) * fleetStep); random.IntN(6) == 0 {
			f.failover()
		}
		if pulse := f.q.Pulse(f.now); f.now.Sub(start) > 3*time.Minute {
			t.Fatalf("seed %d: stuck at %+v", seed, pulse)
		}
	}
	return f
}

func TestOnlyCrashingJobsDie(t *testing.T) {
	for seed := range longtest.Size[uint64](1, 60) {
		f := runRandomFaults(t, seed, func(*fleet) {})
		if len(f.dead) != 1 || f.dead["poison"] != 20 {
			t.Errorf("seed %d: dead letters: %v", seed, f.dead)
		}
		f.next(1)
		f.q.GiveUp(f.now.Add(time.Hour))
		c := &f.q.totals
		if left := []int{len(f.q.state.Ledger.Tenants), len(f.q.rereads.fetched), f.q.cappedTenants, c.bySize.Len(), c.levels[0].runnableWith(0), c.levels[1].runnableWith(0), c.levels[0].inLine, c.levels[1].inLine, c.levels[0].byBacklog.Len(), f.q.usage.queue.running}; slices.Max(left) != 0 || slices.Min(left) != 0 {
			t.Errorf("seed %d: left over: %v", seed, left)
		}
	}
}

func TestBystandersDieWithoutIsolation(t *testing.T) {
	for seed := range uint64(10) {
		if f := runRandomFaults(t, seed, func(f *fleet) { f.naive = true }); len(f.dead) > 1 {
			return
		}
	}
	t.Error("no bystander died, so the check cannot fail")
}
