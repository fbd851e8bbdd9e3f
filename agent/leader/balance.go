package leader

import (
	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
)

const (
	// handOversPerBeat paces the hand-overs of one agent.
	handOversPerBeat = 16
	// restBeats is how long a queue must be idle before it moves: a new leader resets the shares of tenants.
	restBeats = 5
	// keepBeats is how long a member keeps a queue that has come back after a hand-over.
	keepBeats = 300
	// movableSize bounds the messages of a queue that moves, so that its recovery is short.
	movableSize = 10_000
)

// handOver resigns in favour of the sender of a beat, if the queue is idle and that agent leads fewer. Should the successor fail, an
// ordinary election follows.
func (l *leader) handOver(r *Request, reply func(*Answer)) bool {
	now, beat, e := l.w.Now(), l.m.o.Beat, &l.m.election
	switch {
	case r.Near || !r.Peer.Willing || !understandsAll(r.Peer):
		return false
	case r.Peer.Leads > l.fleet.fewest+agentwide.Imbalance/2: // it would have to pass the queue on
		return false
	case now.Sub(l.decided) < restBeats*beat || now.Sub(e.yielded) < keepBeats*beat:
		return false
	case len(l.q.State().Out) > 0 || l.q.Size() > movableSize || !l.m.o.Balance.Yield(r.Peer.Leads, now, beat/handOversPerBeat):
		return false
	}
	l.m.log.Info("handing the queue over to an agent that leads fewer queues")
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
		m.campaign(m.w.Now())
	}
}
