package leader

import (
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// maxHoldingsPerHeartbeat limits how many running jobs one heartbeat lists.
	maxHoldingsPerHeartbeat = 10_000
	// holdingBytes is an upper bound on the encoded size of one job in a heartbeat or its answer. Both must fit the
	// server's max_payload.
	holdingBytes = 100
)

// tick runs once per heartbeat interval. It reports the current problems to the agent, and sends a heartbeat to the
// leader. If the queue has long been empty and idle, an agent that neither leads nor runs jobs skips every other
// heartbeat.
func (m *Member) tick() {
	if m.closed {
		return
	}
	m.w.After(m.o.Beat, m.tick)
	m.reportProblems()
	if m.idle.skipHeartbeat && m.lead == nil && m.held.Len() == 0 {
		m.idle.skipHeartbeat = false
		return
	}
	m.sendHeartbeat()
}

// sendHeartbeat tells the leader that this agent is alive, and which jobs its apps are running. The leader can request
// the next heartbeat early.
//
// The heartbeat also names the agent's oldest unanswered request for jobs. Jobs that were sent in answer to that
// request or a later one might still be in transit, so the leader must not conclude that they are lost.
func (m *Member) sendHeartbeat() { m.sendHeartbeatThen(func(*Answer) {}) }

// sendHeartbeatThen also passes the answer, or nil, to the callback.
func (m *Member) sendHeartbeatThen(then func(*Answer)) {
	b := &queue.Beat{Boot: m.o.Boot, Open: m.lastTakeNo + 1}
	for no := range m.openTakes {
		b.Open = min(b.Open, no)
	}
	if m.isDisabled(ruleOpenTakes) {
		b.Open = m.lastTakeNo + 1
	}
	var all bool
	b.Held, all = m.held.Holdings(min(maxHoldingsPerHeartbeat, m.w.MaxPayload()/holdingBytes))
	if !all {
		b.Open = 0 // the list is incomplete, so no missing job may count as lost
	}
	self := Peer{Features: ownAbilities, Watch: m.o.Watch, Leads: m.o.Balance.Add(0)}
	self.Willing = m.mayLead() && m.setUp && m.support != unsupported && m.w.Now().Sub(m.election.gaveUpAt) > handOverCooldownHeartbeats*m.o.Beat
	m.ask(Request{Beat: b, Agent: m.o.Agent, Peer: self}, func(a *Answer) {
		m.handleHeartbeatAnswer(a)
		then(a)
	}, m.sendHeartbeat)
}

// handleHeartbeatAnswer applies the leader's answer to a heartbeat. It updates the member's view of the queue's status,
// reports revoked jobs, and wakes the agent if there is work. The answer is nil if no leader answered.
func (m *Member) handleHeartbeatAnswer(a *Answer) {
	if a == nil {
		m.reportAdvice(queue.NoAdvice)
		return
	}
	m.reportAdvice(a.Advice)
	m.reports.relayed, m.reports.notice = a.Problems, a.Notice
	if m.learnSupport(a); m.support == unsupported || a.State != Wait && !isSupported(a.Abilities) {
		m.reports.relayed = append(a.Problems, Problem{"leader_too_old", leaderTooOld(a.Leader).Error()})
	}
	m.idle.skipHeartbeat = a.Dormant
	if a.Succeed {
		m.campaignAsSuccessor()
	}
	if a.State == Wait {
		return
	}
	if a.Pulse != nil {
		m.pulse = *a.Pulse
	}
	if revoked := m.held.Revoke(a.Revoked); len(revoked) > 0 && m.o.Revoked != nil {
		m.o.Revoked(revoked)
	}
	if a.Work && !m.isDisabled(rulePoll) {
		m.notifyWork()
	}
}
