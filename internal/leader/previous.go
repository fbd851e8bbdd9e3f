package leader

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file has what only agents of the previous release, 1.3.0, need. Package tracker has a file of the same name.

// tokensAbility means that the agent recognises a repeated publish by its token, which 1.3.0 does not. Any agent can get
// the repeat, so a leader lists this ability only while no agent lacks it.
const tokensAbility = "publish_tokens"

var (
	// previousAbilities are those of 1.3.0, which turns features off beside an agent that omits one of them.
	previousAbilities = append(journal.KnownFeatures(),
		"negotiation", "plans", "erasures", "storage", "signals", "spare_slots", "slow_start", "restored_ends")
	// ownAbilities is what a member lists in its heartbeats.
	ownAbilities = append(slices.Clone(previousAbilities), tokensAbility)
)

// abilities returns what the leader lists in its answers to heartbeats. The caller must not modify it.
func (f *fleet) abilities() []string {
	if f.ignoresTokens {
		return previousAbilities
	}
	return ownAbilities
}

// mayTake reports whether the sender of a take is a supported agent. The takes of 1.3.0 look like those of older agents,
// so they wait for the sender's first heartbeat.
func (f *fleet) mayTake(r *Request) bool {
	if r.Supported {
		return true
	}
	p := f.peers[r.Boot]
	return p != nil && isSupported(p.Features)
}

// previousDo has the requests that only 1.3.0 sends. The flags ask for a permit, which is always granted.
type previousDo struct {
	Locks          bool   `json:"locks,omitempty"`
	PauseKinds     bool   `json:"pause_kinds,omitempty"`
	PauseSchedules bool   `json:"pause_schedules,omitempty"`
	PurgeKind      *Purge `json:"purge_kind,omitempty"`
}

// previousAnswer has the flags without which 1.3.0 takes its leader for an older one.
type previousAnswer struct {
	Modern  bool `json:"modern,omitempty"`  // to a heartbeat, and to a take that leaves the queue empty
	Locks   bool `json:"locks,omitempty"`   // to Do.Locks
	Granted bool `json:"granted,omitempty"` // to the other requests of previousDo
}

// previousStepAnswer has the answer to an empty [StepRequest], with which 1.3.0 asks whether signals wake a job.
type previousStepAnswer struct {
	Wakes bool `json:"wakes,omitempty"`
}

// handlePrevious answers a request that only 1.3.0 sends.
func (l *leader) handlePrevious(d *previousDo, reply func(*Answer)) {
	grant := func(a *Answer) {
		a.Locks, a.Granted = true, true
		reply(a)
	}
	if d.PurgeKind != nil {
		l.handlePurge(d.PurgeKind, grant)
	} else {
		grant(l.stampAnswer(Answer{}))
	}
}

// forPrevious adds an empty query for a plan to a request that 1.3.0 does not know. That leader then answers at once
// and without a result, instead of staying silent.
func (d *Do) forPrevious() {
	if d.Failed != nil || d.Delivered != nil {
		d.Plan = new(string)
	}
}
