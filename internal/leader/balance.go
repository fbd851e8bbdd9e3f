package leader

const (
	// handOversPerHeartbeat limits how many queues one agent hands over per heartbeat interval.
	handOversPerHeartbeat = 16
	// handOverIdleHeartbeats is how long a queue must be idle before it is handed over. Busy queues stay, because a
	// change of leader resets the tenants' fair shares.
	handOverIdleHeartbeats = 5
	// handOverCooldownHeartbeats is how long a member waits after handing a queue over before it does so again, should
	// the queue come back. A member that has given up a term waits equally long before it offers to take the queue
	// over.
	handOverCooldownHeartbeats = 300
	// maxHandOverMessages is the size of the largest queue that is handed over. It keeps the successor's recovery
	// short.
	maxHandOverMessages = 10_000
)

// tryHandOver spreads leadership over the agents. If the queue is idle, and the agent that sent this heartbeat leads
// fewer queues, the leader resigns in that agent's favour. tryHandOver reports whether it has resigned, in which case
// it also answers the heartbeat. If the successor fails to take over, an ordinary election follows.
func (l *leader) tryHandOver(r *Request, reply func(*Answer)) bool {
	now, beat, e := l.w.Now(), l.m.o.Beat, &l.m.election
	switch {
	case r.Near || !r.Peer.Willing || !isSupported(r.Peer.Features):
		return false
	case r.Peer.Leads > l.fleet.fewestLeads+Imbalance/2: // another agent leads still fewer, so the queue would move again
		return false
	case now.Sub(l.lastDecision) < handOverIdleHeartbeats*beat || now.Sub(e.handedOverAt) < handOverCooldownHeartbeats*beat:
		return false
	case l.listing: // the queue may be much larger than it looks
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

// campaignAsSuccessor makes this agent try to become the leader at once, without the usual delay, because the previous
// leader has resigned in its favour.
func (m *Member) campaignAsSuccessor() {
	if !m.election.running && m.lead == nil {
		m.campaign(m.w.Now())
	}
}
