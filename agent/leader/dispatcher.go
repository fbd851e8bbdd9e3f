package leader

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// dispatcher matches takes with messages. A take waits only while it has nothing: it is answered as soon as it has one message,
// whatever else is still being read.
type dispatcher struct {
	takes       []*taking // wait for a message to be read or heard of
	parked      []*taking // found nothing, and wait for a new message
	waiters     waiters
	waking      bool // one was woken, and has not come yet
	dispatching bool
	timer       time.Time // when due looks next
}

// taking is a take that is being served.
type taking struct {
	Take
	boot     string
	near     bool
	park     time.Duration // how long it may be parked
	parkedAt time.Time     // zero if it never was
	until    time.Time     // it waits for Take.After to be heard of
	deadline time.Time     // it is answered then, also with nothing
	got      []queue.Taken
	reply    func(*Answer)
	work     func()
}

const (
	// topUpWait is how long a take waits for a read when its pull already has messages.
	topUpWait = 30 * time.Millisecond
	// wakeNext is how long a member that was woken has to come before the next one is.
	wakeNext = 50 * time.Millisecond
	// farBytes bounds an answer to another agent, as does half of the server's max_payload. A larger message travels alone.
	farBytes = 512 << 10
)

// unheardWait is how long a take waits for a message that the member knows of, and the leader does not yet. It must end before the
// take's deadline: the server may have lost that message, and the member goes on naming it until a take has been tried.
func (l *leader) unheardWait() time.Duration { return l.m.o.Patience / 20 }

func (l *leader) take(r *Request, reply func(*Answer), work func()) {
	now := l.w.Now()
	l.heard(now, r)
	if l.q.Definition().SingleActiveConsumer && !l.q.Tenure(now, r.Take.Fence, r.Boot) {
		reply(l.answer(Answer{State: LeaseLost}))
		return
	}
	l.waking = false
	l.waiters.drop(r.Boot)
	t := &taking{Take: *r.Take, boot: r.Boot, near: r.Near, park: r.Park, deadline: now.Add(l.m.o.Patience / 4), reply: reply, work: work}
	t.TopUp, t.Accepts = r.TopUp, min(t.Accepts, queue.AcceptsShared)
	if t.TopUp {
		t.deadline = now.Add(topUpWait)
		l.w.After(topUpWait, l.expireTakes)
	}
	if t.After > l.q.Known() {
		t.until = now.Add(l.unheardWait())
		l.w.After(l.unheardWait(), l.pump)
	}
	l.takes = append(l.takes, t)
}

// stalls says which kinds of takes have just found that their next job is not at hand. Others of that kind need not look: each look
// may work off a step of a flood, and a large fleet's would add up to a long one.
type stalls [queue.AcceptsShared + 1]bool

// dispatch serves the takes that can be served. An answer to this agent can bring its next take at once; the loop picks that up.
func (l *leader) dispatch(now time.Time) {
	if l.dispatching {
		return
	}
	l.dispatching = true
	var waiting []*taking
	var stuck stalls
	for l.phase == serving && (len(l.takes) > 0 || len(waiting) == 0 && l.resumeParked(now)) {
		t := l.takes[0]
		l.takes[0], l.takes = nil, l.takes[1:]
		if !stuck[t.Accepts] && l.attempt(t, now, &stuck) {
			stuck = stalls{}
		} else {
			waiting = append(waiting, t)
		}
	}
	l.takes, l.dispatching = waiting, false
}

// resumeParked moves the oldest parked take back into line if there is work. It is not parked a second time.
func (l *leader) resumeParked(now time.Time) bool {
	if len(l.parked) == 0 || !l.q.HasWork(now) {
		return false
	}
	t := l.parked[0]
	l.parked[0], l.parked = nil, l.parked[1:]
	t.park = 0
	l.takes = append(l.takes, t)
	return true
}

// attempt answers or parks a take. It returns false if the take has to wait.
func (l *leader) attempt(t *taking, now time.Time, stuck *stalls) bool {
	if t.After > l.q.Known() && now.Before(t.until) {
		return false // the member has stored something that is yet to be heard of
	}
	dry := l.fill(t, now)
	switch {
	case len(t.got) > 0 || t.Max <= 0:
		l.serve(t, dry)
	case !dry:
		stuck[t.Accepts] = true
		return false // the next message is being read
	case t.Sure:
		l.makeSure(t, now)
		return false
	case t.park > 0:
		t.parkedAt, t.deadline = now, now.Add(t.park)
		l.parked = append(l.parked, t)
	default:
		l.serve(t, dry)
	}
	return true
}

// fill gives a take the messages that are in memory, and reports whether the queue has nothing more for it.
func (l *leader) fill(t *taking, now time.Time) (dry bool) {
	room := math.MaxInt
	if !t.near {
		room = min(farBytes, l.w.MaxPayload()/2)
	}
	taker := queue.Taker{Delivery: t.delivery(), Fence: t.Fence, Accepts: t.Accepts}
	for len(t.got) < t.Max && room > 0 {
		got, ok := l.q.Next(now, &taker)
		if !ok {
			return !l.q.HasWorkFor(now, t.Accepts)
		}
		t.got = append(t.got, got)
		room -= got.Size + len(got.Line) + len(got.Key)
		if got.Isolation != journal.Shared { // the only job of its take
			break
		}
	}
	return false
}

func (t *taking) delivery() journal.Delivery { return journal.Delivery{Boot: t.boot, Take: t.No} }

// makeSure has a take wait until the leader has heard of all that the stream holds now.
func (l *leader) makeSure(t *taking, now time.Time) {
	t.Sure, t.After, t.until = false, math.MaxUint64, now.Add(l.unheardWait())
	l.w.Look(func(ends Ends, _ error) { // without an answer, what is known has to do
		t.After = ends.Last
		l.pump()
	})
	l.w.After(l.unheardWait(), l.pump)
}

// serve answers a take once the journal and the history have the starts of its jobs.
func (l *leader) serve(t *taking, dry bool) {
	now := l.w.Now()
	a := Answer{Tight: l.q.Tight(), Advice: l.q.Advise(now, t.boot)}
	if dry {
		a.State, a.Modern = Dry, true
	}
	if !t.parkedAt.IsZero() && len(t.got) > 0 {
		a.Parked = now.Sub(t.parkedAt)
		a.Undelivered = l.unless(func() { l.takeBack(t) })
	}
	send := func() { l.send(t, a) }
	if l.m.breaks(ruleAhead) {
		l.complete(t, send)
		return
	}
	deliver := func() { l.complete(t, send) }
	if recorder, ok := l.tracker.(StartRecorder); ok && len(t.got) > 0 {
		deliver = recorder.AfterStarts(deliver)
	}
	l.commit(deliver)
}

// send answers a take. Its member is woken only afterwards, because older agents drop a wake-up that overtakes the answer.
func (l *leader) send(t *taking, a Answer) {
	a.Taken = t.got
	t.reply(l.answer(a))
	if a.State == Dry {
		l.waiters.add(t.boot, t.Accepts, t.work)
		l.wake()
	}
}

// takeBack returns the messages of an answer that reached nobody: the agent ended while its take was parked.
func (l *leader) takeBack(t *taking) {
	l.returnUnused(t, t.got)
	l.waiters.drop(t.boot)
	l.pump()
}

// returnUnused puts messages of a take back without counting an attempt.
func (l *leader) returnUnused(t *taking, messages []queue.Taken) {
	for _, m := range messages {
		l.q.Settle(l.w.Now(), &queue.Settlement{Seq: m.Seq, Delivery: t.delivery(), Result: queue.Unused, Reason: "it did not arrive", By: t.boot})
	}
}

// extract removes the takes that match from a list, and returns them.
func extract(list *[]*taking, match func(*taking) bool) (found []*taking) {
	*list = slices.DeleteFunc(*list, func(t *taking) bool {
		if !match(t) {
			return false
		}
		found = append(found, t)
		return true
	})
	return found
}

// expireTakes answers overdue takes with nothing, so that a leader that reads through a flood is not taken for dead. A leader that can
// no longer read or write stays silent, and is replaced.
func (l *leader) expireTakes() {
	if l.phase != serving {
		return
	}
	now := l.w.Now()
	overdue := func(t *taking) bool { return !now.Before(t.deadline) }
	for _, t := range extract(&l.parked, overdue) {
		l.serve(t, true)
	}
	for _, t := range extract(&l.takes, overdue) {
		if l.failures.lasted(readingStream, now) > l.m.o.Patience {
			continue
		}
		if !t.TopUp {
			l.log.Force()
		}
		l.serve(t, false)
	}
}

// unpark answers the parked takes of a member whose apps no longer wait for them.
func (l *leader) unpark(boot string) {
	for _, t := range l.takes {
		if t.boot == boot {
			t.park = 0
		}
	}
	for _, t := range extract(&l.parked, func(t *taking) bool { return t.boot == boot }) {
		l.serve(t, false)
	}
}

// dismissTakes sends all takes away to the next leader.
func (l *leader) dismissTakes() {
	all := slices.Concat(l.takes, l.parked)
	l.takes, l.parked = nil, nil
	for _, t := range all {
		t.reply(l.answer(Answer{State: Gone}))
	}
}

// wake tells one member that there is work.
func (l *leader) wake() {
	if l.phase != serving || l.listing || l.waking || l.dispatching || l.waiters.len() == 0 || len(l.takes) > 0 {
		return
	}
	now := l.w.Now()
	if !l.q.HasWork(now) {
		return
	}
	weakest := queue.AcceptsShared // that gets a job
	for weakest > queue.AcceptsAlone && !l.q.HasWorkFor(now, weakest) {
		weakest--
	}
	w := l.waiters.pop(weakest)
	if w == nil {
		return // the answers to their beats tell them
	}
	l.waking = true
	w.work()
	l.w.After(wakeNext, func() {
		if l.waking {
			l.waking = false
			l.wake()
		}
	})
}

// wakeAll has every waiting member ask again, and so find the next leader.
func (l *leader) wakeAll() {
	for w := l.waiters.pop(queue.AcceptsShared); w != nil; w = l.waiters.pop(queue.AcceptsShared) {
		w.work()
	}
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
		if !l.stopped() {
			l.pump()
		}
	})
}
