package leader

import (
	"container/heap"
	"flag"
	"fmt"
	"math/rand"
	"runtime/debug"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// The simulation runs the product's own members and leaders in a world of its own, with four agents, their apps, publishers, operators and
// JetStream. Everything that can happen there comes from a seed. See DESIGN.md.

const (
	ms  = time.Millisecond
	sec = time.Second

	faultsEnd = 30 * sec
	simEnd    = 150 * sec // everything must be done by then
)

// simTiming is how long things take.
type simTiming struct{ wait, beat, patience, sync time.Duration }

var (
	// fast has seconds that last a tenth of real ones: more happens in a run.
	fast = simTiming{wait: 3 * sec, beat: 100 * ms, patience: 200 * ms, sync: 4 * sec}
	real = simTiming{wait: 30 * sec, beat: 1 * sec, patience: 2 * sec, sync: 120 * sec}
)

// faultProfile is what a run is like, and what goes wrong in it.
type faultProfile struct {
	simTiming
	loss, late      float64 // packets: lost, seconds late
	unsure          float64 // answers to records that are lost
	busy            float64 // records that are refused for a moment
	nack, slow      float64 // handlers that fail, that take seconds
	records         bool    // the next agent reports what a crashed one has delivered
	orphans         float64 // apps that live on when their agent crashes
	deadLettersFull float64 // dead letters that cannot be stored yet
	stale           bool    // replicas are behind
	power           bool    // the server loses what was not synced
	ban             bool    // one agent may talk to JetStream, but not to others
	sole            bool    // only one agent may lead
	sac             bool    // a single active consumer
	ordered         bool    // keys
	operators       bool    // purge, pause, weigh, define
	steady          bool    // no process fails: who leads goes on
	calm            bool    // and nothing else goes wrong either: order, shares and waits are as promised
	backlog         bool    // everything is stored before the first take
	only            string  // one kind of fault, more often; none, or the way in which leaders end
	messages        int     // about 90 of them each
	room            int     // of the server's store, in messages; 0: enough
	ring            int     // of the queue, in messages
	limit           int     // messages of a key at a time
	total           int     // messages at a time
	plans           bool    // two tenants are premium ones
	rates           bool    // for all, and for each tenant
	unruly          bool    // see the function of that name
	mixed           bool    // likewise
	revives         bool    // the server forgets that it has deleted cancelled delayed jobs
	sourced         bool    // likewise
	scheduled       bool    // likewise
	stepped         bool    // likewise
	history         bool    // see withHistory
	locked          bool    // many jobs have one of a few locks
	backups         bool    // a backup's hold is in force for half of the time
	unreadable      float64 // reads of messages that fail
	leaf            bool    // connections outlive the server
	clock           bool    // the server's clock steps when its power fails
	credit          int     // messages of an app at a time
	handlers        int     // how many of those can run, if the app prefetches; otherwise 0

	distance time.Duration // added to every packet's way; members park their takes
	script   func(*sim)    // schedules further faults
	define   func(*config.Queue)

	afterRecord func(author string) // is called when the server has stored a journal record
}

// losesJobs reports whether the server, or its journal, can lose what it has confirmed.
func (w *faultProfile) losesJobs() bool {
	return w.power || w.script != nil || w.only == "none" && !w.steady
}

// alsoDefine adds a change of the queue's definition to those that a fault profile has already.
func (w *faultProfile) alsoDefine(change func(*config.Queue)) {
	earlier := w.define
	w.define = func(def *config.Queue) {
		if earlier != nil {
			earlier(def)
		}
		change(def)
	}
}

// fair is the fault profile of most runs.
func fair() faultProfile {
	return faultProfile{simTiming: fast, messages: 1, credit: 3, nack: 0.12, slow: 0.05, loss: 0.003, late: 0.002, busy: 0.001, orphans: 0.3, stale: true}
}

// calm is a fault profile in which nothing goes wrong.
func calm(w *faultProfile) {
	*w = faultProfile{simTiming: real, messages: 4, credit: 3, calm: true, steady: true, only: "none"}
}

// combined is a fault profile with schedules, events and locks, beside all kinds of published jobs and all ways in which a delivery can end.
func combined(w *faultProfile) {
	for _, add := range []func(*faultProfile){mixed, sourced, scheduled, unruly} {
		add(w)
	}
	w.locked = true
}

// slowStart is like spareSlots, but tenants also have to start slowly.
func slowStart(w *faultProfile) {
	spareSlots(w)
	w.alsoDefine(func(def *config.Queue) { def.FairShare.SlowStart = true })
}

// spareSlots is a fault profile with enough slow jobs that tenants have to leave slots free.
func spareSlots(w *faultProfile) {
	w.slow, w.messages = 0.4, 2
	w.alsoDefine(func(def *config.Queue) { def.FairShare.SpareSlots, def.FairShare.By = true, config.ShareByTime })
}

// profiles are those in which everything must hold.
var weathers = []struct {
	name   string
	change func(*faultProfile)
}{
	{"all", func(*faultProfile) {}},
	{"calm", calm},
	{"unsure", func(w *faultProfile) { calm(w); w.simTiming, w.unsure, w.busy, w.calm = fast, 0.02, 0.02, false }},
	{"deadLettersFull", func(w *faultProfile) { calm(w); w.simTiming, w.deadLettersFull, w.nack, w.calm = fast, 0.9, 0.3, false }},
	{"crashes", func(w *faultProfile) { w.only, w.nack = "crash", 0.5 }},
	{"orphans, with records", func(w *faultProfile) { w.only, w.orphans, w.slow, w.records = "crash", 0.7, 0.3, true }},
	{"orphans", func(w *faultProfile) { w.only, w.orphans, w.slow = "crash", 1, 0.3 }},
	{"pauses", func(w *faultProfile) { w.only = "pause" }},
	{"sole", func(w *faultProfile) { w.only, w.sole, w.slow = "pause", true, 0.3 }},
	{"cuts", func(w *faultProfile) { w.only, w.nack = "cut", 0.5 }},
	{"islands", func(w *faultProfile) { w.only, w.slow = "island", 0.3 }},
	{"banned", func(w *faultProfile) { w.ban = true }},
	{"capped", func(w *faultProfile) { w.limit = 2 }},
	{"in total", func(w *faultProfile) { w.total, w.messages = 3, 2 }},
	{"in total, calm", func(w *faultProfile) { calm(w); w.total = 4 }},
	{"plans", func(w *faultProfile) { w.plans, w.total, w.messages = true, 6, 2 }},
	{"rates", func(w *faultProfile) { w.rates, w.only, w.messages = true, "crash", 4 }},
	{"rates, pauses", func(w *faultProfile) { w.rates, w.only, w.messages = true, "pause", 4 }},
	{"ordered", func(w *faultProfile) { w.ordered = true }},
	{"unruly, ordered", func(w *faultProfile) { unruly(w); w.ordered = true }},
	{"unruly, capped", func(w *faultProfile) { unruly(w); w.limit, w.total = 2, 5 }},
	{"unruly, unkeyed", func(w *faultProfile) {
		unruly(w)
		w.define = func(def *config.Queue) { def.Timeout, def.FairShare.Enabled = simTimeout, false }
	}},
	{"mixed", mixed},
	{"mixed, crashes", func(w *faultProfile) { mixed(w); w.only, w.nack = "crash", 0.4 }},
	{"mixed, restarts", func(w *faultProfile) { mixed(w); w.only = "server" }},
	{"mixed, revivals", func(w *faultProfile) { mixed(w); w.only, w.revives = "crash", true }},
	{"mixed, capped", func(w *faultProfile) { mixed(w); w.limit, w.nack, w.slow = 1, 0.4, 0.15 }},
	{"locked", func(w *faultProfile) { w.locked, w.messages = true, 2 }},
	{"locked, mixed", func(w *faultProfile) { mixed(w); w.locked, w.limit = true, 2 }},
	{"locked, unruly", func(w *faultProfile) { unruly(w); w.locked = true }},
	{"locked, operators", func(w *faultProfile) { w.locked, w.operators, w.plans, w.messages = true, true, true, 2 }},
	{"locked, ring", func(w *faultProfile) { w.locked, w.ring, w.slow, w.messages = true, 8, 0.3, 3 }},
	{"shared ring", func(w *faultProfile) {
		w.ring, w.slow, w.nack, w.messages = 8, 0.3, 0.3, 3
		w.alsoDefine(func(def *config.Queue) { def.FairShare.Storage, def.Limits.MaxMessages = true, 8 })
	}},
	{"locked, unreadable", func(w *faultProfile) { w.locked, w.unreadable, w.nack = true, 0.5, 0.4 }},
	{"locked, power", func(w *faultProfile) { w.locked, w.power = true, true }},
	{"sourced", sourced},
	{"sourced, restarts", func(w *faultProfile) { sourced(w); w.only = "server" }},
	{"sourced, locked", func(w *faultProfile) { sourced(w); w.locked = true }},
	{"sourced, locked, restarts", func(w *faultProfile) { sourced(w); w.locked, w.only = true, "server" }},
	{"sourced, locked, operators", func(w *faultProfile) { sourced(w); w.locked, w.operators, w.plans = true, true, true }},
	{"sourced, locked, plans", func(w *faultProfile) { sourced(w); w.locked, w.plans, w.total = true, true, 6 }},
	{"scheduled, restarts", func(w *faultProfile) { scheduled(w); w.only = "server" }},
	{"scheduled, locked, operators", func(w *faultProfile) { scheduled(w); w.locked, w.operators, w.plans = true, true, true }},
	{"scheduled, locked, power", func(w *faultProfile) { scheduled(w); w.locked, w.power = true, true }},
	{"combined", combined},
	{"combined, restarts", func(w *faultProfile) { combined(w); w.only = "server" }},
	{"combined, plans", func(w *faultProfile) { combined(w); w.plans, w.total = true, 6 }},
	{"combined, backups", func(w *faultProfile) { combined(w); w.backups = true }},
	{"spare slots", spareSlots},
	{"slow start", slowStart},
	{"slow start, combined", func(w *faultProfile) { combined(w); stepped(w); slowStart(w) }},
	{"spare slots, combined", func(w *faultProfile) { combined(w); stepped(w); spareSlots(w) }},
	{"paused kinds", func(w *faultProfile) { w.script = (*sim).pauseKinds }},
	{"paused kinds, ordered", func(w *faultProfile) { w.script, w.ordered = (*sim).pauseKinds, true }},
	{"stepped", stepped},
	{"stepped, crashes", func(w *faultProfile) { stepped(w); w.only = "crash" }},
	{"stepped, pauses", func(w *faultProfile) { stepped(w); w.only = "pause" }},
	{"stepped, rates", func(w *faultProfile) { stepped(w); w.rates, w.only, w.messages = true, "crash", 4 }},
	{"stepped, ordered", func(w *faultProfile) { stepped(w); w.ordered = true }},
	{"stepped, plans", func(w *faultProfile) { stepped(w); w.plans, w.operators = true, true }},
	{"stepped, combined", func(w *faultProfile) { combined(w); stepped(w) }},
	{"backups, ring", func(w *faultProfile) { w.backups, w.ring, w.slow, w.messages = true, 8, 0.3, 3 }},
	{"backups, full", func(w *faultProfile) {
		w.backups, w.room, w.messages, w.loss, w.late, w.only = true, 12, 4, 0, 0, "none"
	}},
	{"history", withHistory},
	{"history, crashes", func(w *faultProfile) { withHistory(w); w.only = "crash" }},
	{"history, locked, unruly", func(w *faultProfile) { unruly(w); withHistory(w); w.locked = true }},
	{"unreadable", func(w *faultProfile) { w.unreadable, w.nack = 0.5, 0.4 }},
	{"single", func(w *faultProfile) { w.sac = true }},
	{"single banned", func(w *faultProfile) { w.sac, w.ban = true, true }},
	{"operators", func(w *faultProfile) { w.operators, w.limit, w.messages = true, 2, 2 }},
	{"ring", func(w *faultProfile) { w.ring, w.slow, w.messages = 8, 0.3, 3 }},
	{"journal purged", tampered((*sim).purgeJournals)},
	{"journal capped", tampered((*sim).capJournal)},
	{"restored", tampered((*sim).restoreBackups)},
	{"held", func(w *faultProfile) { w.script = (*sim).holdLeaders }},
	{"parked", func(w *faultProfile) { w.distance = ms }},
	{"parked, calm", func(w *faultProfile) { calm(w); w.distance = ms }},
	{"power", func(w *faultProfile) { w.power = true }},
	{"power only", func(w *faultProfile) { w.power, w.only, w.nack = true, "server", 0.5 }},
	{"power behind a leaf", func(w *faultProfile) { w.power, w.only, w.leaf = true, "server", true }},
	{"power and clock", func(w *faultProfile) { w.power, w.only, w.clock = true, "server", true }},
	{"full", func(w *faultProfile) { w.room, w.messages, w.loss, w.late, w.only = 12, 4, 0, 0, "none" }},
	{"full, and the server restarts", func(w *faultProfile) {
		w.room, w.messages, w.loss, w.late, w.only, w.sole = 12, 4, 0, 0, "server", true
		// A new term needs room for its first record, so somebody frees the disk from time to time.
		w.script = func(s *sim) {
			for at := 2 * sec; at < simEnd; at += 2 * sec {
				s.at(at, func() { s.w.room = 1000 })
				s.at(at+200*ms, func() { s.w.room = 12 + s.srv.count() })
			}
		}
	}},
	{"full before anybody leads", func(w *faultProfile) { w.room, w.backlog, w.loss, w.late, w.only = 12, true, 0, 0, "none" }},
	{"prefetch", prefetching},
	{"prefetch, calm", func(w *faultProfile) { calm(w); prefetching(w); w.slow, w.calm = 0.05, false }},
	{"prefetch, crashes", func(w *faultProfile) { prefetching(w); w.only, w.orphans, w.records = "crash", 0.7, true }},
	{"prefetch, combined", func(w *faultProfile) { combined(w); prefetching(w) }},
	{"prefetch, slow start", func(w *faultProfile) { slowStart(w); prefetching(w); w.slow = 0.1 }},
}

type event struct {
	at time.Duration
	n  int
	f  func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].n < e[j].n
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	o := *e
	x := o[len(o)-1]
	o[len(o)-1] = event{}
	*e = o[:len(o)-1]
	return x
}

// sim is one run.
type sim struct {
	w        faultProfile
	r        *rand.Rand
	now      time.Duration
	n        int
	q        events
	broken   rule
	srv      *simServer
	agents   []*simAgent
	boots    int
	check    *check
	lease    simLease
	history  simHistory
	def      config.Queue
	controls api.QueueControls
	paused   map[string]time.Duration // tenants and kinds, and since when every agent knows
	trace    func(string)
}

func (s *sim) at(t time.Duration, f func()) {
	s.n++
	heap.Push(&s.q, event{max(t, s.now), s.n, f})
}
func (s *sim) p(x float64) bool { return x > 0 && s.r.Float64() < x }
func (s *sim) between(a, b time.Duration) time.Duration {
	return a + time.Duration(s.r.Int63n(int64(b-a)+1))
}
func (s *sim) log(f string, a ...any) {
	if s.trace != nil {
		s.trace(fmt.Sprintf("%9.3f  %s", float64(s.now)/1e6, fmt.Sprintf(f, a...)))
	}
}

// simulate runs one seed in a fault profile.
func simulate(seed int64, broken rule, w faultProfile, trace func(string)) *check {
	s := &sim{r: rand.New(rand.NewSource(seed)), broken: broken, w: w, trace: trace, paused: map[string]time.Duration{}}
	s.def = w.definition()
	s.check = newCheck(s)
	s.srv = newServer(s)
	s.lease.s, s.history.ends = s, map[uint64]bool{}
	count := (60 + s.r.Intn(60)) * w.messages
	if w.backlog {
		for range count {
			s.publishAny()
		}
	}
	if w.scheduled {
		s.drawSchedules()
	}
	for i := range 4 {
		s.start(i)
	}
	if w.sac {
		s.lease.tick()
	}
	for range count {
		if !w.backlog {
			s.at(s.between(0, faultsEnd), s.publishAny)
		}
	}
	s.at(s.between(100*ms, 3*sec), s.fault)
	if w.script != nil {
		w.script(s)
	}
	if w.power {
		s.syncs()
	}
	if w.operators {
		s.at(s.between(0, sec), s.operate)
	}
	if w.calm {
		s.at(3*sec, s.check.waits)
	}
	s.at(faultsEnd, func() {
		s.w.loss, s.w.busy, s.w.late, s.w.deadLettersFull, s.w.unsure, s.w.unreadable = 0, 0, 0, 0, 0, 0
	})
	s.play()
	return s.check
}

// drawLine returns one of two levels and one of four tenants.
func (s *sim) drawLine() string { return fmt.Sprintf("p%d.k%d", s.r.Intn(2), s.r.Intn(4)) }

// publishAny publishes one job, in a way that the fault profile has.
func (s *sim) publishAny() {
	switch line := s.drawLine(); {
	case s.w.sourced && (!s.w.mixed || s.p(0.4)):
		s.publishEvent(line)
	case s.w.mixed:
		s.publishMixed(line)
	default:
		s.publish(line)
	}
}

// play lets everything happen, until all messages are finished, or something is wrong.
func (s *sim) play() {
	c, look := s.check, faultsEnd+sec
	for events := 0; len(s.q) > 0 && s.now < simEnd && len(c.fails) == 0; events++ {
		if events > 1_000_000 {
			c.fail("no end", "%d messages are left of %d; %d stored, %d records, first %d", len(c.left()), len(c.all), s.srv.count(), len(s.srv.recs), s.srv.recs[0].seq)
		}
		e := heap.Pop(&s.q).(event)
		if e.at > look {
			if look = e.at + 100*ms; len(c.left()) == 0 && !s.srv.ticksLeft() {
				return
			}
		}
		s.now = e.at
		e.f()
	}
	if left := c.left(); len(c.fails) == 0 && len(left) > 0 {
		c.fail("waits for ever", "messages %v", left)
	}
	if len(c.fails) == 0 && s.srv.ticksLeft() {
		c.fail("schedule stalls", "its last tick was not published")
	}
}

var (
	simSeeds = flag.Int64("seeds", longtest.Size[int64](1, 3), "how many seeds each weather is simulated with")
	simFrom  = flag.Int64("from", 0, "the first of them")
	simSeed  = flag.Int64("seed", -1, "simulate this one, with its log")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // runs are short, and leave nothing
	m.Run()
}

// Everything that users are promised holds in all profiles. The quick run has every fourth, unless it is asked for seeds.
func TestProtocol(t *testing.T) {
	for i, x := range weathers {
		if i%4 != 0 && *simSeeds == 1 && *simSeed < 0 {
			continue
		}
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			w := fair()
			x.change(&w)
			if *simSeed >= 0 {
				c := simulate(*simSeed, 0, w, func(line string) { fmt.Println(line) })
				t.Log(c.fails, c.terms)
				return
			}
			found := map[string][]int64{}
			for seed := *simFrom; seed < *simFrom+*simSeeds; seed++ {
				if c := simulate(seed, 0, w, nil); len(c.fails) > 0 {
					found[c.fails[0]] = append(found[c.fails[0]], seed)
				}
			}
			for what, seeds := range found {
				t.Errorf("%s in %d of %d runs; see go test ./internal/leader -run '%s$' -seed %d", what, len(seeds), *simSeeds, t.Name(), seeds[0])
			}
		})
	}
}
