package leases

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"
)

// simulation holds the agents, their machines, the store, and everything that goes wrong, all from one seed.
type simulation struct {
	rnd    *rand.Rand
	at     int64 // nanoseconds
	serial int64
	events eventHeap
	faults faultRates
	store  *simStore
	agents []*simAgent
	// wrongClocks lets the time of day be anything, and jump.
	wrongClocks bool
	stale       int64 // after which a dead peer is not counted any more
	excused     int64 // until when the exception holds
	calm        int64 // when pauses and cuts are over
	history     []string
	keep        bool // the history
	failure     string

	fence       uint64 // the highest of a tenure that has begun
	sink        uint64 // the highest of a delivery
	vacantSince int64  // since when nobody holds although somebody wants; 0: somebody does
	demanding   int64  // when somebody holding is required to be checked, from then on
	allowed     int64  // for how long nobody may hold
	worst       int64
	begun       int // tenures
	ends        map[Reason]int
}

type simEvent struct {
	at, serial int64
	do         func()
}

type eventHeap []simEvent

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].serial < h[j].serial
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(x any)   { *h = append(*h, x.(simEvent)) }
func (h *eventHeap) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = simEvent{}
	*h = old[:len(old)-1]
	return e
}

func newSimulation(seed uint64, ttls ...time.Duration) *simulation {
	w := &simulation{rnd: rand.New(rand.NewPCG(seed, 7)), stale: 10e9, wrongClocks: seed%2 == 0, ends: map[Reason]int{}, at: 1}
	w.store = newSimStore(w)
	for i, ttl := range ttls {
		w.agents = append(w.agents, newSimAgent(w, i, ttl))
	}
	return w
}

func (w *simulation) after(d int64, do func()) {
	w.serial++
	heap.Push(&w.events, simEvent{w.at + d, w.serial, do})
}

// run runs the simulation up to a moment, or until a promise is broken.
func (w *simulation) run(until time.Duration) {
	for w.failure == "" && len(w.events) > 0 && w.events[0].at <= int64(until) {
		e := heap.Pop(&w.events).(simEvent)
		if e.at > w.at {
			w.at = e.at
		}
		e.do()
		w.checkVacancy()
	}
	w.at = max(w.at, int64(until))
	w.checkVacancy()
}

func (w *simulation) roll(perMille int) bool { return perMille > 0 && w.rnd.IntN(1000) < perMille }

func (w *simulation) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %s: ", time.Duration(w.at)) + fmt.Sprintf(format, args...)
	}
}

func (w *simulation) logf(format string, args ...any) {
	if w.keep {
		w.history = append(w.history, fmt.Sprintf("%-14s ", time.Duration(w.at))+fmt.Sprintf(format, args...))
	}
}

// injectFaults applies random faults to the agents and the bucket twice a second, at the current fault rates.
func (w *simulation) injectFaults() {
	for _, a := range w.agents {
		switch {
		case w.roll(w.faults.cut):
			w.cut(a)
		case w.roll(w.faults.pause):
			a.pausedUntil = min(w.at+int64(w.rnd.IntN(25_000))*1e6, w.calm)
			w.logf("%s is paused until %s", a.id, time.Duration(a.pausedUntil))
		case w.roll(w.faults.kill):
			w.kill(a, int64(w.rnd.IntN(20_000))*1e6)
		case w.roll(w.faults.demand):
			a.want(!a.wanted)
		case w.roll(w.faults.demand):
			w.logf("%s offers the lease", a.id)
			w.deliverEvent(a, 0, func(now time.Time) { a.m.Offer(now) })
		case w.roll(w.faults.silence):
			a.silent = true
			w.logf("%s's watch falls silent", a.id)
		}
		if w.wrongClocks && w.roll(50) {
			a.clock.wall = time.Duration(w.rnd.IntN(400)-200) * time.Minute
		}
	}
	if w.roll(w.faults.bucket) {
		w.logf("the bucket is lost")
		w.store.drop()
		w.after(int64(w.rnd.IntN(15_000))*1e6, w.store.recreate)
	}
	if w.roll(w.faults.lose) {
		w.store.lose()
	}
	if w.roll(w.faults.remove) {
		w.logf("the record is deleted")
		w.store.remove()
	}
	w.after(500e6, w.injectFaults)
}

func (w *simulation) isCut(a *simAgent) bool { return w.at < a.cutUntil }

// cut cuts an agent off.
func (w *simulation) cut(a *simAgent) {
	d := max(0, min(int64(w.rnd.IntN(20_000))*1e6, w.calm-w.at))
	a.cutUntil = w.at + d
	w.logf("%s is cut off until %s", a.id, time.Duration(a.cutUntil))
	life := a.life
	w.after(d, func() {
		if a.life == life && !w.isCut(a) {
			w.sendWatchUpdate(a, w.store.current())
		}
	})
}

// checkVacancy fails the run if the lease stays vacant for longer than requireHolder allows.
func (w *simulation) checkVacancy() {
	wanted := false
	for _, a := range w.agents {
		if a.fence != 0 && a.until > w.at && !a.dead {
			w.endVacancy()
			return
		}
		wanted = wanted || a.wanted && !a.dead && a.pausedUntil <= w.at
	}
	if !wanted {
		w.endVacancy()
		return
	}
	if w.vacantSince == 0 {
		w.vacantSince = w.at
	}
	if since := max(w.vacantSince, w.demanding); w.demanding > 0 && w.at-since > w.allowed {
		w.fail("L4: nobody has held the lease since %s", time.Duration(since))
	}
}

func (w *simulation) endVacancy() {
	if w.vacantSince != 0 && w.demanding > 0 {
		w.worst = max(w.worst, w.at-max(w.vacantSince, w.demanding))
	}
	w.vacantSince = 0
}

// requireHolder limits how long the lease may be vacant from now on.
func (w *simulation) requireHolder(allowed time.Duration) {
	w.demanding, w.allowed, w.worst = w.at, int64(allowed), 0
}

// recordWrite is told of every write that was carried out.
func (w *simulation) recordWrite(a *simAgent, act Action) {
	w.logf("%s's write %d is carried out: %+v", a.id, act.Request, w.store.current())
	if !act.Record.Released {
		a.stored = max(a.stored, a.sent[act.Request])
	}
}
