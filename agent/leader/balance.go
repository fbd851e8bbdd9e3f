package leader

import (
	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
)

const (
	// handOversPerHeartbeat paces the hand-overs of one agent.
	handOversPerHeartbeat = 16
	// handOverIdleHeartbeats is how long a queue must be idle before it moves: a new leader resets the shares of tenants.
	handOverIdleHeartbeats = 5
	// handOverCooldownHeartbeats is how long a member keeps a queue that has come back after a hand-over.
	handOverCooldownHeartbeats = 300
	// maxHandOverMessages bounds the messages of a queue that moves, so that its recovery is short.
	maxHandOverMessages = 10_000
)

// tryHandOver resigns in favour of the sender of a beat, if the queue is idle and that agent leads fewer. Should the successor fail, an
// ordinary election follows.
func (l *leader) tryHandOver(r *Request, reply func(*Answer)) bool {
	now, beat, e := l.w.Now(), l.m.o.Beat, &l.m.election
	switch {
	case r.Near || !r.Peer.Willing || !understandsAll(r.Peer):
		return false
	case r.Peer.Leads > l.fleet.fewestLeads+agentwide.Imbalance/2: // it would have to pass the queue on
		return false
	case now.Sub(l.lastDecision) < handOverIdleHeartbeats*beat || now.Sub(e.handedOverAt) < handOverCooldownHeartbeats*beat:
		return false
	case len(l.q.State().Out) > 0 || l.q.Size() > maxHandOverMessages || !l.m.o.Balance.Yield(r.Peer.Leads, now, beat/handOversPerHeartbeat):
		return false
	}
	l.m.log.Info("handing the queue over to an agent that leads fewer queues")
	e.handedOverAt, e.notBefore, e.tries = now, now.Add(beat/2), 0
	l.resign(func() {
		reply(l.stampAnswer(Answer{State: Wait, Succeed: true}))
		l.w.After(beat/4, l.wakeAll)
	})
	return true
}

// campaignAsSuccessor campaigns at once, because the leader has resigned in this member's favour.
func (m *Member) campaignAsSuccessor() {
	if !m.election.running && m.lead == nil {
		m.campaign(m.w.Now())
	}
}
