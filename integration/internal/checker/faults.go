package checker

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"
)

// freezeDuration is how long a fault suspends or fills the NATS server. It is longer than the job timeout of any queue.
const freezeDuration = 3 * time.Second

type faultKind string

const (
	agentStopped    faultKind = "stop and start"
	agentKilled     faultKind = "kill and start"
	agentRestarted  faultKind = "announce a restart of"
	brokerRestarted faultKind = "stop and start NATS"
	brokerFrozen    faultKind = "freeze NATS"
	brokerFilled    faultKind = "fill NATS"
	recordFailed    faultKind = "fail a journal record"
	fleetStopped    faultKind = "stop all agents"
	backupRestored  faultKind = "back up and restore"
)

// hitsOneAgent reports whether the fault ends one agent, and starts it again.
func (k faultKind) hitsOneAgent() bool {
	return k == agentStopped || k == agentKilled || k == agentRestarted
}

// A fault is the record of an injected failure. Its span ends when the affected agent or server responds again.
type fault struct {
	*call
	kind faultKind
}

// AgentID returns the id with which the fleet must configure agent 0 or agent 1.
func AgentID(agent int) string { return fmt.Sprint("agent", agent) }

// drawFault generates a random fault. A fault that stops or kills an agent usually targets the queue's leader. Freezing
// NATS takes long, so it is chosen mainly for queues with a job timeout that the freeze can exceed.
func drawFault(t *rapid.T, st *messageStyle) stepAction {
	kind := oneOf(t, agentStopped, agentStopped, agentStopped, agentKilled, agentKilled, brokerRestarted)
	if kind == agentStopped && oneIn(t, 2) {
		kind = agentRestarted
	}
	if st.queue.timeout > time.Second && oneIn(t, 2) || oneIn(t, 30) {
		kind = brokerFrozen
	}
	follower := oneIn(t, 5)
	return stepAction{name: string(kind), run: func(s *session) {
		victim := 0
		if kind.hitsOneAgent() {
			if victim = s.findLeader(); follower {
				victim = 1 - victim
			}
		}
		s.inject(kind, victim)
	}}
}

// findLeader returns the agent that leads the session's queue, or 0 if that is unknown.
func (s *session) findLeader() int {
	if status, ok := s.readStatus(0); ok && status.Leader == AgentID(1) {
		return 1
	}
	return 0
}

// inject causes a fault of the given kind, and records it. The agent parameter matters only for faults that stop or
// kill an agent.
func (r *run) inject(kind faultKind, agent int) {
	switch kind {
	case brokerRestarted:
		r.recordFault(kind, agent, r.fleet.RestartNATS)
	case brokerFrozen:
		r.recordFault(kind, agent, func() { r.fleet.FreezeNATS(freezeDuration) })
	case brokerFilled:
		r.recordFault(kind, agent, func() { r.fleet.FillNATS(freezeDuration) })
	case agentRestarted:
		r.recordFault(kind, agent, func() { r.fleet.AnnounceRestart(agent) })
	default:
		r.recordFault(kind, agent, func() { r.fleet.Restart(agent, kind == agentKilled) })
	}
}

// stopFleet stops both agents, and starts them again at the given time, which is measured from the start of the script.
func (s *session) stopFleet(until moment) {
	s.recordFault(fleetStopped, 0, func() { s.fleet.StopUntil(s.began.Add(s.scriptStart + until)) })
}

// recordFault runs the cause callback once no other fault is in progress, and records the period of the fault.
func (r *run) recordFault(kind faultKind, agent int, cause func()) {
	r.injecting <- struct{}{}
	defer func() { <-r.injecting }()
	c := &call{agent: agent, text: "FAULT: " + string(kind)}
	if kind.hitsOneAgent() {
		c.text += " " + AgentID(agent)
	}
	c.from = r.now()
	cause()
	c.to = r.now()
	r.faultsMu.Lock()
	defer r.faultsMu.Unlock()
	r.faults = append(r.faults, fault{call: c, kind: kind})
}

func (r *run) faultsSoFar() []fault {
	r.faultsMu.Lock()
	defer r.faultsMu.Unlock()
	return slices.Clone(r.faults)
}
