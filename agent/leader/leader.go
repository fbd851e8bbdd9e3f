package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// leader decides for a queue for one term. It runs on its member's goroutine.
type leader struct {
	m        *Member
	w        World
	term     int64
	ready    bool // it has recovered, and decides
	stopped  bool
	resigned bool // it has stopped by its own will, and says so
	q        *queue.Queue

	writer          // of the journal
	tracker Tracker // see tracked

	takes       []*taking // that wait for messages to be read
	waiters     []waiter  // members that had nothing
	waking      bool      // one was woken, and has not come yet
	ticked      time.Time
	pulse       *queue.Pulse // for the answers to beats
	pulsed      time.Time    // when it was felt
	looking     bool         // at the ends of the stream
	listing     bool
	listed      time.Time        // when the stream was, last
	noted       []*queue.Message // stored meanwhile
	newest      *queue.Message   // that was heard of last; nil once it is read
	reading     *queue.Message   // that can be handed out, but whose content is being read
	whole       []func()         // wait for that
	newer       []replacing
	unheard     uint64 // the last message of the stream when it was looked at, if nothing had been heard of that
	ends        Ends
	rooms       []*roomFor // newcomers that wait for room
	evicting    bool
	moves       []*gone
	storing     int
	refusals    int                 // of dead letters, one after the other
	deadLetters []uint64            // given up, confirmed, and not moved yet
	progress    map[uint64]Progress // of running jobs, by sequence
	cleaner
}

// taking is a take that is being served.
type taking struct {
	Take
	taker queue.Taker
	boot  string
	near  bool
	until time.Time // it waits for a message to be heard of
	got   []queue.Taken
	reply func(*Answer)
	work  func()
}

// waiter is a member that wants to know when there is work.
type waiter struct {
	boot    string
	work    func()
	accepts queue.Accepts
}

// stop ends the term: another one leads, or nobody can.
func (l *leader) stop(why string) {
	if l.stopped {
		return
	}
	l.stopped = true
	l.tracked().Stop()
	if l.m.lead == l {
		l.m.lead = nil
		l.m.name = ""
		l.w.Serve(nil, func(error) {})
		defer l.m.abandon() // what this agent has asked itself
	}
	l.m.electing = false
	if !l.ready {
		l.m.logCannotLead(why)
	} else {
		l.m.log.Warn("this agent does not lead the queue any more: it hands out nothing, and another agent decides", "reason", why, "term", l.term)
	}
}

// resign ends the term cleanly: what was decided is written and answered; whoever waits is told, and finds that nobody leads.
func (l *leader) resign(done func()) {
	l.resigned = true
	for _, t := range l.takes {
		t.reply(l.answer(Answer{State: Gone}))
	}
	l.takes = nil
	end := func() {
		l.stopped = true
		l.m.lead = nil
		l.tracked().Stop()
		l.w.Serve(nil, func(error) {
			for _, w := range l.waiters {
				w.work()
			}
			done()
		})
	}
	if !l.ready {
		end()
		return
	}
	l.fresh = true // the next one need not read more than this state
	l.prove()
	l.commit(end)
}

// answer fills in the fields that all answers have.
func (l *leader) answer(a Answer) *Answer {
	a.Leader = l.m.o.Agent
	if !l.proven.IsZero() { // a term that is not in the journal yet may never be, and must not end another one
		a.Term = l.term
	}
	return &a
}

// Handle implements Server.
func (l *leader) Handle(r *Request, reply func(*Answer), work func()) {
	switch {
	case l.resigned:
		reply(l.answer(Answer{State: Gone}))
		return
	case l.stopped:
		return
	case r.Term > l.term && !l.m.breaks(ruleStarting):
		l.stop("there is a newer term")
		return
	case !l.ready:
		reply(l.answer(Answer{State: Wait}))
		return
	}
	now := l.w.Now()
	if r.Agent != "" {
		l.tracked().Heard(now, r.Boot, r.Agent)
	}
	switch {
	case r.Take != nil:
		l.take(r, reply, work)
	case r.Settle != nil:
		l.q.Heard(now, r.Boot)
		statuses := make([]queue.Status, len(r.Settle))
		var dead []uint64 // whoever is told finds them among the dead letters
		for i := range r.Settle {
			statuses[i] = l.tracked().Settle(now, &r.Settle[i])
			if l.m.breaks(ruleBy) && statuses[i] == queue.AlreadySettled {
				statuses[i] = queue.OK
			}
			switch {
			case statuses[i] == queue.Expired:
				l.refuse()
			case statuses[i] == queue.OK && l.q.State().Back[r.Settle[i].Seq].Final != "":
				dead = append(dead, r.Settle[i].Seq)
			}
		}
		l.commit(l.tracked().Secure(r.Settle, statuses, func() {
			answered := false
			answer := func() {
				if !answered {
					answered = true
					reply(l.answer(Answer{Statuses: statuses}))
				}
			}
			if len(dead) == 0 {
				answer()
				return
			}
			l.whenGone(&gone{seqs: dead, then: answer, failed: func() {
				if answered {
					return
				}
				for i, s := range r.Settle {
					if slices.Contains(dead, s.Seq) && !l.q.State().Finished.Has(s.Seq) {
						statuses[i] = queue.Unavailable
					}
				}
				answer()
			}})
			l.w.After(l.m.o.Patience/2, l.unless(answer)) // who hears nothing believes that this leader is gone
		}))
	case r.Beat != nil:
		l.beat(r, reply)
	case r.Adopt != nil:
		status := queue.OK
		if !l.q.Adopt(now, r.Adopt.Seq, r.Adopt.Token, journal.Delivery{Boot: r.Boot, Take: r.Adopt.No}) {
			status = queue.Expired
			if l.q.State().Finished.Has(r.Adopt.Seq) {
				status = queue.AlreadySettled
			}
			l.refuse()
		}
		l.commit(func() { reply(l.answer(Answer{Statuses: []queue.Status{status}})) })
	case r.Do != nil:
		l.do(r.Do, reply)
	}
	l.pump()
}

func (l *leader) take(r *Request, reply func(*Answer), work func()) {
	now := l.w.Now()
	l.q.Heard(now, r.Boot)
	if l.q.Definition().SingleActiveConsumer && !l.q.Tenure(now, r.Take.Fence, r.Boot) {
		reply(l.answer(Answer{State: LeaseLost}))
		return
	}
	l.waking = false
	l.waiters = slices.DeleteFunc(l.waiters, func(w waiter) bool { return w.boot == r.Boot })
	t := &taking{Take: *r.Take, boot: r.Boot, near: r.Near, reply: reply, work: work}
	t.taker = queue.Taker{Delivery: journal.Delivery{Boot: r.Boot, Take: t.No}, Fence: t.Fence, Accepts: t.Accepts}
	if t.After > l.q.Known() {
		t.until = now.Add(unheardWait)
		l.w.After(unheardWait, l.pump)
	}
	l.takes = append(l.takes, t)
}

// unheardWait is how long a take waits for a message that the member knows of, and the leader does not yet.
const unheardWait = 100 * time.Millisecond

// farBytes bounds an answer to another agent. A larger message travels alone.
const farBytes = 512 << 10

// pump serves takes with the messages in memory, reads more, and wakes agents that wait for work.
func (l *leader) pump() {
	if l.stopped || l.resigned || !l.ready || l.listing {
		return
	}
	now := l.w.Now()
	l.replace()
	for len(l.takes) > 0 {
		t := l.takes[0]
		if t.After > l.q.Known() && now.Before(t.until) {
			break // the member has stored something that is yet to be heard of
		}
		dry := !l.fill(t, now)
		if dry && l.q.HasWorkFor(now, t.taker.Accepts) {
			break // the next one is being read
		}
		if t.Sure && len(t.got) == 0 {
			l.makeSure(t, now)
			break
		}
		l.takes[0] = nil
		l.takes = l.takes[1:]
		l.serve(t, dry)
	}
	l.commit(nil)
	l.makeRoom()
	l.read()
	l.wake()
	l.due(now)
}

// fill adds messages to a take, and reports whether it is full. An isolated job fills it.
func (l *leader) fill(t *taking, now time.Time) bool {
	size := 0
	for i := range t.got {
		size += t.got[i].Size
	}
	for len(t.got) < t.Max && (t.near || size < farBytes) {
		got, ok := l.q.Next(now, &t.taker)
		if !ok {
			return false
		}
		t.got = append(t.got, got)
		if got.Isolation != journal.Shared {
			break
		}
		size += got.Size
	}
	return true
}

// makeSure has a take wait until the leader has heard of all that the stream holds now.
func (l *leader) makeSure(t *taking, now time.Time) {
	t.Sure, t.After, t.until = false, math.MaxUint64, now.Add(unheardWait)
	l.w.Look(func(ends Ends, _ error) { // without an answer, what is known has to do
		t.After = ends.Last
		l.pump()
	})
	l.w.After(unheardWait, l.pump)
}

// serve answers a take once the journal has its messages.
func (l *leader) serve(t *taking, dry bool) {
	a := Answer{Tight: l.q.Tight(), Advice: l.q.Advise(l.w.Now(), t.boot)}
	if dry {
		a.State = Dry
		l.waiters = append(l.waiters, waiter{t.boot, t.work, t.Accepts})
	}
	reply := func() {
		l.complete(t, func() {
			a.Taken = t.got
			t.reply(l.answer(a))
		})
	}
	if l.m.breaks(ruleAhead) {
		reply()
		return
	}
	l.commit(reply)
}

// wakeNext is how long a member that was woken has to come before the next one is.
const wakeNext = 50 * time.Millisecond

// wake tells one member that there is work.
func (l *leader) wake() {
	if l.waking || len(l.waiters) == 0 || len(l.takes) > 0 || !l.q.HasWork(l.w.Now()) {
		return
	}
	weakest := queue.AcceptsShared // that gets a job
	for weakest > queue.AcceptsAlone && !l.q.HasWorkFor(l.w.Now(), weakest) {
		weakest--
	}
	i := slices.IndexFunc(l.waiters, func(w waiter) bool { return w.accepts <= weakest })
	if i < 0 {
		return // the answers to their beats tell them
	}
	first := l.waiters[i]
	l.waiters = slices.Delete(l.waiters, i, i+1)
	l.waking = true
	first.work()
	l.w.After(wakeNext, func() {
		if l.waking && !l.stopped {
			l.waking = false
			l.wake()
		}
	})
}

func (l *leader) beat(r *Request, reply func(*Answer)) {
	now := l.w.Now()
	revoked := l.q.Beat(now, r.Beat)
	if now.Sub(l.pulsed) >= l.m.o.Beat/2 { // of many agents, not each needs a look at all tenants
		l.pulse, l.pulsed = l.q.Pulse(now), now
	}
	a := Answer{Revoked: revoked, Work: l.q.HasWork(now), Pulse: l.pulse, Advice: l.q.Advise(now, r.Boot)}
	if len(revoked) > 0 {
		l.refuse()
	}
	if len(r.Beat.Held) > 0 && now.Sub(l.proven) > l.q.Definition().AckWait/3 && !l.m.breaks(ruleProof) {
		l.prove() // who trusts this answer must be able to
	}
	l.commit(func() { reply(l.answer(a)) })
}

// due arms a timer for messages that wait to be tried again, or for a rate.
func (l *leader) due(now time.Time) {
	next := l.q.Due(now)
	if next.IsZero() || !l.timer.IsZero() && !next.Before(l.timer) {
		return
	}
	l.timer = next
	l.w.After(min(next.Sub(now), l.m.o.Beat), func() { // a longer one would keep this leader in memory when it has stopped
		if l.timer.Equal(next) {
			l.timer = time.Time{}
		}
		if !l.stopped {
			l.pump()
		}
	})
}

// tick does the leader's periodic work, once a second.
func (l *leader) tick() {
	if l.stopped {
		return
	}
	l.w.After(l.m.o.Beat, l.tick)
	now := l.w.Now()
	if now.Sub(l.ticked) > 2*l.m.o.Beat { // this agent stood still
		l.q.Listen(now)
	}
	l.ticked = now
	for _, boot := range l.q.GiveUp(now) {
		l.m.log.Warn("an agent has been silent for the queue's ack_wait: what it had is given to others", "boot", boot)
	}
	l.commit(nil)
	l.look()
	l.pump()
}

// define follows another definition.
func (l *leader) define(def config.Queue) {
	l.q.Define(def)
	if l.ready { // else it is about to be listed
		l.list()
	}
}
