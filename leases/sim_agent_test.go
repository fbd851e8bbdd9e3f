package leases

import (
	"fmt"
	"time"
)

// plantedBug is a deliberate mistake that the simulation's checks must catch.
type plantedBug uint8

const (
	right        plantedBug = iota
	noDeadline              // holds until it sees that it was replaced
	trustFromNow            // trust counts from when an answer came
	watchOnly               // does not poll
	// storeTTL leaves it to the store to delete a silent holder's record, with a TTL on the key, which renewals drop: what
	// an update of a key does to it.
	storeTTL
)

// simAgent is the shell of one machine.
type simAgent struct {
	w      *simulation
	index  int
	id     string
	m      *Machine
	cfg    Config
	clock  simClock
	flaw   plantedBug
	boots  int
	life   int // grows when it is killed
	timer  int // grows when the timer is set anew
	wanted bool
	dead   bool
	diedAt int64

	priority    int
	pausedUntil int64
	cutUntil    int64
	silent      bool

	working bool
	asked   bool // to hand over

	blind     bool             // its last claim into an empty bucket was made without having seen any record before
	sent      map[uint64]int64 // local nanoseconds, by request
	stored    int64            // local time of sending of the newest write that was carried out
	acked     int64
	repliedAt int64

	fence uint64 // of the tenure that it believes in
	until int64  // of the simulation's time
	over  bool
	open  bool
}

func newSimAgent(w *simulation, index int, ttl time.Duration) *simAgent {
	a := &simAgent{w: w, index: index, id: fmt.Sprintf("agent%d", index)}
	a.cfg = Config{ID: a.id, TTL: ttl}
	a.start()
	return a
}

func (a *simAgent) start() {
	a.boots++
	a.cfg.Boot = fmt.Sprintf("%s.%d", a.id, a.boots)
	a.clock = simClock{
		epoch: int64(a.w.rnd.IntN(1_000_000)) * 1e9, drift: int64(a.w.rnd.IntN(101) - 50),
	}
	if a.w.wrongClocks {
		a.clock.wall = time.Duration(a.w.rnd.IntN(20_000)-10_000) * time.Hour
	}
	a.m = New(a.cfg, a.w.rnd.Int64N, a.clock.local(a.w.at))
	a.sent = map[uint64]int64{}
	a.dead, a.silent, a.working, a.asked = false, false, false, false
	a.fence, a.stored, a.acked, a.pausedUntil = 0, 0, 0, 0
	a.updatePeers()
	a.w.sendWatchUpdate(a, a.w.store.current())
}

// kill ends a process without warning; a new one starts after a time.
func (w *simulation) kill(a *simAgent, down int64) {
	if a.dead {
		return
	}
	w.logf("%s is killed", a.id)
	a.life++
	a.dead, a.diedAt, a.fence = true, w.at, 0
	w.after(w.stale, func() { w.updateAllPeers() })
	w.after(down, func() {
		a.start()
		w.logf("%s starts again", a.id)
		if a.wanted {
			a.wanted = false
			a.want(true)
		}
	})
}

func (a *simAgent) want(wanted bool) {
	a.wanted = wanted
	a.w.logf("%s wants it: %v", a.id, wanted)
	a.w.deliverEvent(a, 0, func(now time.Time) {
		if a.wanted { // a later change may have overtaken this one
			a.m.Want(now)
		} else {
			a.working = false
			a.m.Unwant(now)
		}
	})
	a.w.updateAllPeers()
}

// updateAllPeers lets everybody know who else lives and wants the lease.
func (w *simulation) updateAllPeers() {
	for _, a := range w.agents {
		a.updatePeers()
	}
}

func (a *simAgent) updatePeers() {
	w := a.w
	w.deliverEvent(a, w.latency()*3, func(now time.Time) {
		var others []Peer
		for _, p := range w.agents {
			if p != a && p.wanted && (!p.dead || w.at-p.diedAt < w.stale) {
				others = append(others, Peer{ID: p.id, Priority: p.priority})
			}
		}
		w.rnd.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		a.m.Peers(now, a.priority, others)
	})
}

// deliverEvent gives an event to a's machine, once the process runs.
func (w *simulation) deliverEvent(a *simAgent, d int64, event func(time.Time)) {
	life := a.life
	w.after(d, func() {
		if a.life != life || a.dead {
			return
		}
		if a.pausedUntil > w.at {
			w.deliverEvent(a, a.pausedUntil-w.at+int64(w.rnd.IntN(2_000_000)), event)
			return
		}
		event(a.clock.local(w.at))
		a.runActions()
	})
}

// runActions carries out what the machine asks for, and checks what it may do now.
func (a *simAgent) runActions() {
	w := a.w
	if a.flaw == storeTTL && !a.m.view.heldUntil.IsZero() {
		a.m.view.heldUntil = a.clock.local(w.at).Add(time.Hour)
	}
	actions := a.m.Actions()
	for _, act := range actions {
		if act.Kind == End && act.Reason != Expired {
			a.over = true // that, at least, every planted bug obeys
		}
	}
	a.applyStatus()
	a.over = false
	for _, act := range actions {
		switch act.Kind {
		case Begin:
			w.begun++
			w.logf("%s begins tenure %d", a.id, act.Fence)
			if act.Fence <= w.fence {
				w.fail("S4: %s begins tenure %d after %d", a.id, act.Fence, w.fence)
			}
			w.fence, a.asked = act.Fence, false
		case End:
			w.ends[act.Reason]++
			w.logf("%s ends tenure %d: %s", a.id, act.Fence, act.Reason)
			a.checkEnd(act)
		case HandOver:
			a.asked = true
			a.reportIdle()
		case Keep:
			a.asked = false
		case Read, Write:
			if act.Kind == Read && a.flaw == watchOnly && !a.m.outcomeUnknown && a.m.view.known {
				continue
			}
			a.sent[act.Request] = a.nanos()
			if act.Kind == Write && act.Expected == 0 {
				a.blind = a.m.view.highestFence == 0
			}
			w.logf("%s sends %d (%d): %+v at %d", a.id, act.Request, act.Kind, act.Record, act.Expected)
			w.request(a, act)
		}
	}
	a.resetTimer()
	a.deliver()
}

func (a *simAgent) nanos() int64 { return int64(a.clock.local(a.w.at).Sub(clockTime(0, 0))) }

// applyStatus takes over what the machine grants, and checks that nobody else has it.
func (a *simAgent) applyStatus() {
	w, now, s := a.w, a.clock.local(a.w.at), a.m.Status()
	before, until := a.fence, a.until
	if s.Fence != 0 && now.Before(s.Until) {
		a.fence, a.until, a.open = s.Fence, a.clock.global(s.Until), !s.Yielding
	} else {
		a.fence, a.open = 0, false
	}
	switch {
	case a.over:
	case a.flaw == noDeadline && a.fence == 0 && before != 0:
		if v := a.m.view; !v.known || v.Boot == a.cfg.Boot {
			a.fence, a.until, a.open = before, w.at+int64(time.Hour), true
		}
	case a.flaw == trustFromNow && (before != 0 || a.fence != 0):
		if a.fence == 0 {
			a.fence = before
		}
		a.until, a.open = max(until, a.repliedAt+int64(a.cfg.trustPeriod())), true
		if a.until <= w.at {
			a.fence = 0
		}
	}
	if a.fence == 0 {
		return
	}
	for _, o := range w.agents {
		if o == a || o.dead || o.fence == 0 || o.until <= w.at {
			continue
		}
		// Who has never seen a record cannot know of a holder in an earlier bucket: the stated exception.
		if young := w.at-w.store.born < int64(10*time.Second); w.store.born > 0 && young && (a.blind || o.blind) {
			w.excused = w.at + int64(10*time.Second)
			continue
		}
		if w.at >= w.excused {
			w.fail("S3: %s holds %d until %s, and %s %d until %s", a.id, a.fence, time.Duration(a.until), o.id, o.fence, time.Duration(o.until))
		}
	}
}

// checkEnd checks that a lease was not given up for nothing.
func (a *simAgent) checkEnd(act Action) {
	r := a.w.store.current()
	if (act.Reason == Replaced || act.Reason == Vanished) && !a.w.store.gone && a.w.at >= a.w.excused && r.held() && r.Boot == a.cfg.Boot && r.Fence == act.Fence {
		a.w.fail("L5: %s gives %d up (%s), but it is still its own", a.id, act.Fence, act.Reason)
	}
	if act.Reason == Expired && a.w.at < a.until-3 {
		a.w.fail("L5: %s gives %d up before its trust has passed", a.id, act.Fence)
	}
}

func (a *simAgent) resetTimer() {
	a.timer++
	timer := a.timer
	if at := a.m.Deadline(); !at.IsZero() {
		w := a.w
		if !at.After(a.clock.local(w.at)) {
			w.fail("%s's deadline is not in the future: it would spin", a.id)
		}
		life := a.life
		w.after(max(0, a.clock.global(at)-w.at)+int64(w.rnd.IntN(500_000)), func() {
			if a.life == life && a.timer == timer {
				w.deliverEvent(a, 0, func(now time.Time) { a.m.Tick(now) })
			}
		})
	}
}

// deliver gives the application a message if it may, and none is in its hands.
func (a *simAgent) deliver() {
	w := a.w
	if a.fence == 0 || !a.open || a.until <= w.at || a.working || a.dead || a.pausedUntil > w.at {
		return
	}
	if a.fence < w.sink {
		if w.at < w.excused {
			return // the sink refuses it
		}
		w.fail("S1: %s delivers under %d after %d", a.id, a.fence, w.sink)
	}
	w.sink = a.fence
	if age := a.nanos() - a.stored; age > int64(a.cfg.trustPeriod())+10 {
		w.fail("S2: %s delivers %s after it sent the last write that was carried out", a.id, time.Duration(age))
	}
	a.working = true
	life := a.life
	w.after(int64(w.rnd.IntN(800))*1e6, func() {
		if a.life == life {
			a.working = false
			a.reportIdle()
			w.after(1e6, func() {
				if a.life == life {
					a.deliver()
				}
			})
		}
	})
}

func (a *simAgent) reportIdle() {
	if a.asked && !a.working {
		a.w.deliverEvent(a, 0, func(now time.Time) {
			if a.asked && !a.working {
				a.asked = false
				a.m.Idle(now)
			} else {
				a.m.Tick(now)
			}
		})
	}
}
