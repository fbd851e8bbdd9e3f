package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// publish stores a message through an agent, which asks the leader for room when a limit refuses it.
func (s *sim) publish(line string) {
	v := s.srv
	if v.full() || s.now < v.down { // the publisher tries again
		pause := s.between(1*ms, 20*ms)
		if s.w.backlog { // with all of them at once, the room that somebody makes to lead would always be taken
			pause *= 50
		}
		s.at(s.now+pause, func() { s.publish(line) })
		return
	}
	var a *simAgent
	if len(s.agents) > 0 {
		a = s.agents[s.r.Intn(len(s.agents))]
	}
	if s.w.ring > 0 && v.count() >= s.w.ring {
		room := Room{Newcomer: queue.Newcomer{Line: line, Size: 1, Messages: 1}, Evict: true}
		a.run(func() {
			a.member.Do(Do{Room: &room}, func(r *Answer) {
				if r == nil || r.Refused == "" {
					s.at(s.now+s.between(1*ms, 20*ms), func() { s.publish(line) })
				}
			})
		})
		return
	}
	m := v.store(line)
	if a != nil {
		a.after(s.lat(), func() { a.member.Stored(m.seq) })
	}
}

// fault lets something go wrong, and the next thing after a while. The leader is hit more often than others.
func (s *sim) fault() {
	if s.now > faultsEnd || s.w.only == "none" {
		return
	}
	a := s.agents[s.r.Intn(len(s.agents))]
	for _, b := range s.agents {
		if b.member.lead != nil && (s.w.calm && s.now >= b.paused || s.p(0.5)) {
			a = b
		}
	}
	if s.w.sole {
		a = s.agents[0]
	}
	long := s.between(20*ms, 1*sec)
	if s.p(0.3) {
		long = s.between(1*sec, 7*sec)
	}
	kind, every := s.w.only, 1500*ms
	if kind == "" {
		kind, every = []string{"crash", "crash", "crash", "pause", "pause", "pause", "cut", "cut", "cut", "cut", "server", "server", "island", "island", "close"}[s.r.Intn(15)], 4*sec
	}
	if s.w.calm {
		every, long = 6*sec, 20*sec
	}
	if s.w.calm && kind == "pause" { // one at a time
		every = 24 * sec
		s.at(s.now+every, s.fault)
	} else {
		s.at(s.now+s.between(every/8, every), s.fault)
	}
	switch kind {
	case "crash":
		s.check.ends(a)
		a.crash(s.between(20*ms, 3*sec))
	case "close":
		a.close(s.between(20*ms, 3*sec))
	case "pause":
		if s.now >= a.paused {
			s.log("%s is stopped for %v", a.boot, long)
			s.check.ends(a)
			a.pause(long)
		}
	case "cut":
		what, dir := direction(s.r.Intn(2)), direction(s.r.Intn(2))
		s.log("%s is cut: %v %v for %v", a.boot, [...]string{"core", "js"}[what], [...]string{"out", "in"}[dir], long)
		a.cut[what][dir] = s.now + long
		if s.p(0.5) {
			a.cut[what][1-dir] = s.now + long
		}
		if long > 500*ms {
			a.after(long, a.reconnected)
		}
	case "island":
		s.log("an island for %v: %s and others", long, a.boot)
		for _, b := range s.agents {
			if b == a || s.p(0.4) {
				b.island = s.now + long
			}
		}
	case "server":
		s.check.ends(a)
		s.restartServer()
	}
}

func (s *sim) restartServer() {
	d, v := s.between(50*ms, 800*ms), s.srv
	s.log("the server is down for %v", d)
	v.down = s.now + d
	v.forgetPosition()
	if v.forgetCopies(); !s.w.leaf {
		v.starts++
	}
	if s.w.power && s.p(0.5) {
		s.log("   and loses what was not synced")
		v.syncedQ()
		v.syncedJ()
		s.check.powerFailed(v)
		if s.w.clock {
			v.skew += s.between(0, 10*sec) - 7*sec
		}
		v.syncQ()
		v.syncJ()
	}
	s.at(v.down, func() {
		for _, b := range s.agents {
			s.check.ends(b)
			if !s.w.leaf {
				b.run(b.reconnected)
			}
		}
	})
}

// simLease is the lease of a queue with a single active consumer. How it is held is tested elsewhere; here it just works.
type simLease struct {
	s       *sim
	holder  *simAgent
	fence   uint64
	renewed time.Duration
}

const simTTL = 1 * sec

func (l *simLease) trusted(a *simAgent) bool {
	return l.holder == a && l.s.now < l.renewed+simTTL*2/3
}

func (l *simLease) tick() {
	s := l.s
	s.at(s.now+20*ms, l.tick)
	if s.now < s.srv.down {
		return
	}
	can := func(a *simAgent) bool {
		return !a.dead && !a.draining && s.now >= a.paused && a.up(js, out) && a.up(js, in)
	}
	if l.holder != nil && can(l.holder) && s.now < l.renewed+simTTL*2/3 {
		l.renewed = s.now
		return
	}
	if l.holder == nil || s.now > l.renewed+simTTL {
		if a := s.agents[s.r.Intn(len(s.agents))]; can(a) {
			l.holder, l.renewed = a, s.now
			l.fence++
			s.log("%s holds the lease, fence %d", a.boot, l.fence)
			a.after(0, a.pull)
		}
	}
}
