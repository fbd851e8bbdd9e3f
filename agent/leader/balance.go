package leader

import (
	"sync"
	"time"
)

// Balance spreads leadership over a fleet. The members of one agent share one. It is safe for several goroutines, and a nil Balance
// never hands a queue over.
type Balance struct {
	mu   sync.Mutex
	led  int
	next time.Time // no hand-over before
}

const (
	// imbalance is how many more queues an agent must lead than a peer to give it one. A hand-over narrows the gap by two; the rest
	// absorbs hand-overs that the peer's count does not include yet, so that none comes back.
	imbalance = 4
	// handOversPerBeat paces the hand-overs of one agent.
	handOversPerBeat = 16
	// restBeats is how long a queue must be idle before it moves: a new leader resets the shares of tenants.
	restBeats = 5
	// keepBeats is how long a member keeps a queue that has come back after a hand-over.
	keepBeats = 300
	// movableSize bounds the messages of a queue that moves, so that its recovery is short.
	movableSize = 10_000
)

// add changes the number of queues that the agent leads, and returns it.
func (b *Balance) add(n int) int {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.led += n
	return b.led
}

// yield reports whether to give a queue to a peer that leads a number of them, and if so allows no other for a pause.
func (b *Balance) yield(peer int, now time.Time, pause time.Duration) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.led < peer+imbalance || now.Before(b.next) {
		return false
	}
	b.next = now.Add(pause)
	return true
}

// handOver resigns in favour of the sender of a beat, if the queue is idle and that agent leads fewer. Should the successor fail, an
// ordinary election follows.
func (l *leader) handOver(r *Request, reply func(*Answer)) bool {
	now, beat, e := l.w.Now(), l.m.o.Beat, &l.m.election
	switch {
	case r.Near || !r.Peer.Willing || !understandsAll(r.Peer):
		return false
	case r.Peer.Leads > l.fleet.fewest+imbalance/2: // it would have to pass the queue on
		return false
	case now.Sub(l.decided) < restBeats*beat || now.Sub(e.yielded) < keepBeats*beat:
		return false
	case len(l.q.State().Out) > 0 || l.q.Size() > movableSize || !l.m.o.Balance.yield(r.Peer.Leads, now, beat/handOversPerBeat):
		return false
	}
	l.m.log.Info("handing the queue over to an agent that leads fewer")
	e.yielded, e.notBefore, e.tries = now, now.Add(beat/2), 0
	l.resign(func() {
		reply(l.answer(Answer{State: Wait, Succeed: true}))
		l.w.After(beat/4, l.wakeAll)
	})
	return true
}

// succeed campaigns at once, because the leader has resigned in this member's favour.
func (m *Member) succeed() {
	if !m.election.running && m.lead == nil {
		m.election.running = true
		m.campaign(m.w.Now())
	}
}
