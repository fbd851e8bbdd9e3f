package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

const (
	simAttempts = 4
	// simPoisonStarts bounds the starts of a job that kills its agent, so that nobody knows whether it ran alone. It is isolated after four
	// losses and proven after two more; a pardon can take it back by two, and the journal may miss one start.
	simPoisonStarts = 9
)

// simAgent is an agent, with an app that works on a few messages at a time.
type simAgent struct {
	proc
	name     int
	boot     string
	member   *Member
	noted    []queue.Holding // what it has delivered
	serving  Server
	cut      [2][2]time.Duration
	island   time.Duration
	banned   bool // may not talk to other agents, only to JetStream
	conn     int  // to which start of the server
	pulling  bool
	called   bool // meanwhile
	draining bool
	unused   int                 // messages that nobody wanted, and that are on their way back
	held     map[uint64]*simHeld // by sequence
	news     time.Duration       // when the last hint of a new message arrives
	heard    time.Duration       // when it last asked something that shows that it is heard
	gap      time.Duration       // when it was last heard again after a long time
	free     time.Duration       // since when it has had credit, and got nothing

	busyUntil []time.Duration // for each handler of an app that prefetches
}

// simHeld is a message that an app works on.
type simHeld struct {
	a          *simAgent // who speaks for it
	at         *simAgent // where its app is
	of         *jobRecord
	seq        uint64
	key        string
	token      journal.Delivery
	fence      uint64
	since      time.Duration // when it was given to the app, or adopted
	asked      time.Duration // when its take was sent
	starts     time.Duration // its wait for a handler ends
	ends       time.Duration // the handler does
	attempt    int
	result     queue.Result
	delay      time.Duration
	stop       queue.Stop // of a lost one
	wholeQueue bool       // of a snooze
	givesWay   bool       // its snooze holds back no other job
	over       bool       // answered, revoked, or its app has died
	settles    bool
	twice      bool // its app had settled before, at an agent that died
	excused    bool // handed out before the power failed
}

func (w *faultProfile) definition() config.Queue {
	def := config.Queue{
		Name: "q", Levels: 2, FairShare: config.FairShare{Enabled: true, Weights: map[string]config.Weight{"k0": 3000}}, AckWait: w.wait,
		ConcurrencyPerKey: w.limit, OrderedKeys: w.ordered, SingleActiveConsumer: w.sac, Retry: config.Retry{MaxAttempts: simAttempts},
	}
	def.Limits.InFlight = w.total
	if w.plans {
		def.Plans, def.Tenants = map[string]config.Plan{"default": {InFlight: 1}, "premium": {InFlight: 3}}, map[string]string{"k0": "premium"}
	}
	if w.rates {
		def.Limits.Rate = config.Rate{Starts: simRate, Per: time.Second}
		def.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: simTenantRate, Per: time.Second}, Burst: simTenantBurst}}
	}
	if w.define != nil {
		w.define(&def)
	}
	return def
}

// In a fault profile with rates, how many messages may start a second: of all, of each tenant; and of that at once.
const simRate, simTenantRate, simTenantBurst = 7, 2, 6

// named is the plan that the messages of a line name.
func (w *faultProfile) named(line string) string {
	if w.plans && line[3:] == "k1" {
		return "premium"
	}
	return ""
}

// most is how many messages of a key may be in flight; 0 is any number.
func (w *faultProfile) most(key string) int {
	switch {
	case w.plans && (key == "k0" || key == "k1"):
		return 3
	case w.plans:
		return 1
	}
	return w.limit
}

func (s *sim) start(name int) {
	s.boots++
	a := &simAgent{proc: proc{s: s}, name: name, boot: fmt.Sprintf("%c%02d", 'a'+name, s.boots), held: map[uint64]*simHeld{}, banned: s.w.ban && name == 0}
	a.conn, a.heard, a.free = s.srv.starts, s.now, s.now
	if s.now < s.srv.down {
		s.at(s.srv.down, func() { a.run(a.reconnected) })
		a.conn--
	}
	for len(s.agents) <= name {
		s.agents = append(s.agents, nil)
	}
	s.agents[name] = a
	var track func(Term) Tracker
	if s.w.history {
		track = a.track
	}
	a.member = NewMember(Options{
		Track: track, Definition: s.def, Agent: a.boot, Boot: a.boot, World: a, Beat: s.w.beat, Patience: s.w.patience, Sync: s.w.sync, Snapshot: 2000, Litter: 3,
		Watch: s.w.sole && name > 0, Revoked: a.revoke, Work: a.work, disabledRules: s.broken, Logger: s.logger(a),
		Slots: func(int) spare.Report {
			if a.draining {
				return spare.Report{}
			}
			return spare.Report{Slots: s.w.credit}
		},
		BackupHold: func() bool { return s.w.backups && s.now/(3*s.w.beat)%2 == 1 },
	})
	a.member.Control(s.controls)
	a.after(s.between(0, 5*ms), a.pull)
	if s.w.mixed {
		a.move()
	}
	if s.w.stepped {
		a.sweepSteps()
	}
	for _, x := range s.srv.schedules {
		a.runSchedule(x, a.Now())
	}
}

// logger has what an agent says in the log of the run.
func (s *sim) logger(a *simAgent) hclog.Logger {
	if s.trace == nil {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{Output: simLog(func(line string) { s.log("%s: %s", a.boot, line) }), DisableTime: true, Level: hclog.Debug})
}

type simLog func(string)

func (l simLog) Write(line []byte) (int, error) {
	l(strings.TrimSpace(string(line)))
	return len(line), nil
}

// crash ends an agent at once. Its app may live on.
func (a *simAgent) crash(again time.Duration) {
	if a.dead {
		return
	}
	s := a.s
	s.log("%s crashes, leads %v", a.boot, a.member.Leads())
	a.dead, a.serving = true, nil
	lives := s.p(s.w.orphans)
	for _, h := range s.check.holds { // in the order in which they were given
		switch {
		case h.at != a || h.over:
		case lives && s.now >= h.starts && h.result != queue.Unused: // the app forgets the jobs that it has not started
			h.at = nil
			s.at(s.now+s.between(ms, 500*ms), func() { s.orphan(h) })
		default:
			h.over = true
		}
	}
	s.at(s.now+again, func() {
		if s.start(a.name); s.w.records {
			s.agents[a.name].member.Do(Do{Delivered: &queue.Delivered{Boot: a.boot, Jobs: a.noted}}, func(*Answer) {})
		}
	})
}

// close ends an agent cleanly, when its app has finished what it has, but not long after. It leaves the rest for adoption.
func (a *simAgent) close(again time.Duration) {
	if a.dead || a.draining {
		return
	}
	a.draining = true
	until := a.s.now + a.s.w.wait/6
	var drain func()
	drain = func() {
		if (len(a.held)+a.unused > 0 || a.pulling) && a.s.now < until {
			a.after(5*ms, drain)
			return
		}
		a.s.log("%s ends, leads %v", a.boot, a.member.Leads())
		for _, h := range a.s.check.holds { // in the order in which they were given
			if a.held[h.seq] == h && !h.over && !h.settles {
				a.member.Transfer(Adopt{Seq: h.seq, Token: h.token, Leave: true}, func(queue.Status, *inflight.Job, *inflight.Attempt) {})
			}
		}
		a.s.check.ends(a)
		a.member.Close(func() { a.crash(again) })
	}
	drain()
}

// reconnected: what the leader knew of the streams may be wrong now.
func (a *simAgent) reconnected() {
	if a.s.now < a.s.srv.down {
		return // it is away again
	}
	a.conn = a.s.srv.starts
	a.member.Reconnected()
}

func (a *simAgent) work() {
	a.called = true
	a.pull()
}

func (a *simAgent) pull() {
	free, fence := a.s.w.credit-len(a.held), uint64(0)
	if a.s.w.sac {
		free = 1 - len(a.held)
		if !a.s.lease.trusted(a) {
			return
		}
		fence = a.s.lease.fence
	}
	if a.pulling || free <= 0 || a.draining {
		return
	}
	a.pulling, a.called = true, false
	sent := a.s.now
	a.member.Take(Take{Max: free, Park: a.s.w.distance > 0, Fence: fence}, func(r TakeResult) {
		a.pulling = false
		for _, m := range r.Taken {
			a.deliver(m, r.No, sent, fence)
		}
		switch {
		case r.State == Wait:
			a.after(a.s.between(10*ms, 30*ms), a.pull)
		case r.State == "", r.Parks && a.s.w.distance > 0, a.called:
			a.pull()
		}
	})
}

func (a *simAgent) deliver(m queue.Taken, take uint64, sent time.Duration, fence uint64) {
	s := a.s
	h := &simHeld{a: a, at: a, of: m.Content.(*jobRecord), seq: m.Seq, key: m.Key, token: journal.Delivery{Boot: a.boot, Take: take}, fence: fence, since: s.now,
		asked: sent, result: queue.Ack, excused: s.check.power > sent}
	if a.draining || s.w.sac && (!s.lease.trusted(a) || s.lease.fence != fence) {
		h.result = queue.Unused
		a.unused++
		a.member.Settle(h.settlement(), func([]queue.Status) { a.unused-- })
		return
	}
	d := s.between(1*ms, 30*ms)
	switch {
	case s.p(s.w.slow):
		d = s.between(500*ms, 5*sec)
	case s.p(0.2) && !s.w.backlog:
		d = s.between(30*ms, 300*ms)
	}
	wait, starts := a.awaitHandler(d)
	h.starts, h.ends, h.attempt = s.now+wait, s.now+wait+d, m.Attempt
	a.held[m.Seq], a.free = h, s.now
	a.noted = append(a.noted, queue.Holding{Seq: m.Seq, Take: take})
	s.check.deliver(h, &m, sent)
	if !starts {
		h.result, h.ends = queue.Unused, h.starts
		h.of.given--
		s.at(h.ends, func() { a.run(h.settle) })
		return
	}
	if h.of.poison {
		a.after(wait+s.between(1*ms, 30*ms), func() {
			h.over = true
			a.crash(s.between(50*ms, 500*ms))
		})
		return
	}
	switch {
	case s.p(s.w.nack):
		h.result, h.delay = queue.Nack, s.between(0, 200*ms)
		if s.p(0.1) {
			h.result = queue.Reject
		}
	case s.p(s.w.nack / 10):
		h.result = queue.Reject
	}
	a.misbehave(h)
	a.runStep(h)
	s.at(h.ends, func() { a.run(func() { h.settle() }) })
}

// settle tells how the handler has ended, at the agent that speaks for the message.
func (h *simHeld) settle() {
	if h.over || h.settles { // the app was told
		return
	}
	a := h.at
	h.of.acked = h.of.acked || h.result == queue.Ack
	h.settles = true
	a.member.Settle(h.settlement(), func(status []queue.Status) {
		if a.held[h.seq] == h {
			delete(a.held, h.seq)
		}
		a.s.check.answered(h, status[0])
		a.pull()
	})
}

func (h *simHeld) settlement() []queue.Settlement {
	s := queue.Settlement{Seq: h.seq, Delivery: h.token, Result: h.result, Delay: h.delay, Fence: h.fence,
		WholeKey: h.result == queue.Snooze && !h.wholeQueue && !h.givesWay, WholeQueue: h.wholeQueue, Stop: h.stop, Crashed: h.result == queue.Lost && h.stop == 0}
	if s.Witness = queue.SawNobody; len(h.at.held) > 1 {
		s.Witness = queue.SawOthers
	}
	if h.givesWay {
		s.Pause = journal.GaveWay
	}
	return []queue.Settlement{s}
}

// orphan has an app whose agent crashed go to another one, or to the next run of the same.
func (s *sim) orphan(h *simHeld) {
	a := s.agents[s.r.Intn(len(s.agents))]
	if h.over || h.at != nil {
		return
	}
	if a.dead || s.now < a.paused || a.draining {
		s.at(s.now+s.between(ms, 100*ms), func() { s.orphan(h) })
		return
	}
	if s.now < h.ends && s.p(0.2) { // it does not say that it goes on
		s.at(h.ends, func() { s.orphan(h) })
		return
	}
	h.at, h.settles, h.twice = a, false, h.twice || h.settles
	if s.now >= h.ends {
		h.settle()
		return
	}
	s.log("%s adopts message %d of %s", a.boot, h.of.id, h.token.Boot)
	fromNote := h.seq%2 == 0
	a.member.Transfer(Adopt{Seq: h.seq, Token: h.token, Inherit: fromNote}, func(status queue.Status, _ *inflight.Job, _ *inflight.Attempt) {
		if status != queue.OK {
			s.check.refused(h, status)
			h.over = true
			return
		}
		h.a, h.since = a, s.now
		a.held[h.seq] = h
		s.at(h.ends, func() { a.run(h.settle) })
	})
	if s.p(0.5) { // apps extend again before there is an answer
		a.member.Adopt(h.seq, h.token, func(status queue.Status) {
			if status == queue.OK {
				a.after(time.Minute, func() { a.expireAdoption(h) })
			}
		})
	}
}

// expireAdoption ends the lease of an adopted delivery that its app has dropped, for example because another extension was refused.
func (a *simAgent) expireAdoption(h *simHeld) {
	if h.over && !h.settles {
		a.member.Settle([]queue.Settlement{{Seq: h.seq, Delivery: h.token, Result: queue.Lost, Fence: h.fence}}, func([]queue.Status) {})
	}
}

func (a *simAgent) revoke(list []queue.Holding) {
	for _, r := range list {
		if h := a.held[r.Seq]; h != nil && !h.settles {
			a.s.log("%s is told that message %d is not its any more", a.boot, h.of.id)
			a.s.check.refused(h, "revoked")
			if r.Keep {
				continue // its handler goes on, and settles
			}
			h.over = true
			delete(a.held, r.Seq)
		}
	}
	a.pull()
}

// hears notes that the agent was heard, by a leader who could still write.
func (a *simAgent) hears(sent time.Duration) {
	if sent > a.heard+a.s.w.wait/2 {
		a.gap = a.s.now
	}
	a.heard = max(a.heard, sent)
}

// silent reports whether the leader may have given up what the agent has had since some time: nobody heard it for the queue's ack_wait.
func (a *simAgent) silent(since time.Duration) bool {
	return a.s.now > a.heard+a.s.w.wait/2 || a.gap > since
}

// operate lets an operator do something.
func (s *sim) operate() {
	if s.now > faultsEnd {
		s.control(api.QueueControls{})
		return
	}
	s.at(s.now+s.between(100*ms, 2*sec), s.operate)
	a := s.agents[s.r.Intn(len(s.agents))]
	switch s.r.Intn(6) {
	case 0:
		key := fmt.Sprintf("k%d", s.r.Intn(4))
		p := Purge{Key: &key, Most: s.r.Intn(5)}
		if s.p(0.3) {
			p.Key = nil
		}
		a.run(func() { a.member.Do(Do{Purge: &p}, func(*Answer) {}) })
	case 1:
		n := 3
		a.run(func() { a.member.Do(Do{Numbers: &n}, func(*Answer) {}) })
	case 2:
		s.def.Levels, s.def.FairShare.Enabled, s.def.StarvationGuard = 1+s.r.Intn(3), s.p(0.7), s.r.Intn(2)*5
		s.def.DefaultPriority = s.def.Levels - 1
		s.log("the definition: %d levels, fair %t", s.def.Levels, s.def.FairShare.Enabled)
		def := s.def
		for _, b := range s.agents {
			b.after(s.between(0, 100*ms), func() { b.member.Define(def) })
		}
	default:
		c := api.QueueControls{}
		if s.p(0.1) {
			c.Paused = &api.Said{}
		}
		if s.p(0.5) {
			c.PausedKeys = []api.PausedKey{{Key: fmt.Sprintf("k%d", s.r.Intn(4))}}
		}
		if s.p(0.5) {
			c.Weights = []api.SetWeight{{Key: "k1", Weight: 5}}
		}
		s.control(c)
	}
}

// control tells all agents what operators have set.
func (s *sim) control(c api.QueueControls) {
	s.log("controls: %+v", c)
	s.controls = c
	clear(s.paused)
	since := s.now // that every agent knows
	for _, a := range s.agents {
		since = max(since, a.proc.paused)
	}
	for _, paused := range c.PausedKinds {
		s.paused[paused.Kind] = since
	}
	for k := range 4 {
		key := fmt.Sprintf("k%d", k)
		if c.Paused != nil || slices.ContainsFunc(c.PausedKeys, func(one api.PausedKey) bool { return one.Key == key }) {
			s.paused[key] = since
		}
	}
	for _, a := range s.agents {
		a.run(func() { a.member.Control(c) })
	}
}
