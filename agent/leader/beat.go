package leader

import (
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// beatHeld bounds how many messages a beat names.
	beatHeld = 10_000
	// holdingBytes bounds one of them in a beat or its answer, which must fit the server's max_payload.
	holdingBytes = 100
)

// beat does the member's periodic work.
func (m *Member) beat() {
	if m.closed {
		return
	}
	m.w.After(m.o.Beat, m.beat)
	m.reportProblems()
	if m.lull.skip && m.lead == nil && m.held.Len() == 0 {
		m.lull.skip = false
		return
	}
	m.sendBeat()
}

// sendBeat tells the leader that this agent lives, and which messages its apps have. The leader can ask for the next one early.
func (m *Member) sendBeat() {
	b := &queue.Beat{Boot: m.o.Boot, Open: m.takes + 1}
	for no := range m.open {
		b.Open = min(b.Open, no)
	}
	if m.breaks(ruleOpen) {
		b.Open = m.takes + 1
	}
	var all bool
	b.Held, all = m.held.Holdings(min(beatHeld, m.w.MaxPayload()/holdingBytes))
	if !all {
		b.Open = 0 // so that none is taken for lost
	}
	self := Peer{Features: append(journal.KnownFeatures(), knowsErasures), Watch: m.o.Watch, Leads: m.o.Balance.Add(0)}
	self.Willing = m.mayLead() && m.setUp && m.w.Now().Sub(m.election.failed) > keepBeats*m.o.Beat
	m.ask(Request{Beat: b, Agent: m.o.Agent, Peer: self}, m.beatAnswered, m.sendBeat)
}

func (m *Member) beatAnswered(a *Answer) {
	if a == nil {
		m.advise(queue.NoAdvice)
		return
	}
	m.advise(a.Advice)
	m.reports.relayed, m.reports.notice = a.Problems, a.Notice
	m.lull.skip = a.Dormant
	if a.Succeed {
		m.succeed()
	}
	if a.State == Wait {
		return
	}
	m.reports.planless = !a.Plans
	if !a.Modern {
		m.reports.notice = "the queue's leader, " + a.Leader + ", is an older agent: new features are off until that agent is upgraded"
	}
	if a.Pulse != nil {
		m.pulse = *a.Pulse
	}
	if revoked := m.held.Revoke(a.Revoked); len(revoked) > 0 && m.o.Revoked != nil {
		m.o.Revoked(revoked)
	}
	if a.Work && !m.breaks(ruleSweep) {
		m.work()
	}
}
