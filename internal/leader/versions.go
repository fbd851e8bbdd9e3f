package leader

import (
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file keeps agents that are too old apart from the others. They can neither lead nor get a job, and a member asks
// nothing of a leader that is too old.

// oldestSupported is the oldest version that can share a queue with this one.
const oldestSupported = "1.3.0"

// oldestAbility is a journal feature that all agents before oldestSupported lack. Agents list it among their abilities.
const oldestAbility = journal.FeaturePausedSchedules

// ownFeatures is what every journal record requires, so an unsupported agent cannot become the leader.
var ownFeatures = journal.Features{Names: []string{journal.FeatureIsolation, oldestAbility}, Required: true}

var memberTooOld = Problem{"agent_too_old", "this agent is older than " + oldestSupported + ", so the queue's leader gives it no jobs. Upgrade this agent"}

// ErrLeaderTooOld means that this agent cannot work with the queue's leader.
var ErrLeaderTooOld = errors.New("an agent older than " + oldestSupported + " leads the queue")

func leaderTooOld(agent string) error {
	return fmt.Errorf("%w: %s. Stop all such agents before you start this version, or upgrade them to %s first", ErrLeaderTooOld, agent, oldestSupported)
}

func isSupported(abilities []string) bool { return slices.Contains(abilities, oldestAbility) }

// support is what a member knows about the version of its queue's leader.
type support uint8

const (
	supportUnknown support = iota // no leader has answered a heartbeat yet
	supported
	unsupported
)

// learnSupport reads the leader's version from its answer to a heartbeat.
func (m *Member) learnSupport(a *Answer) {
	switch {
	case isSupported(a.Abilities):
		m.support = supported
	case a.State != Wait:
		m.support = unsupported
	}
}

// holdsBack reports whether the member must keep a request from the leader. An old leader would ignore the filters that it
// does not know, and so cancel every job. Settlements always go out.
func (m *Member) holdsBack(r *Request) bool {
	return m.lead == nil && (r.Do != nil && m.support != supported || r.Take != nil && m.support == unsupported)
}

// askAfterHeartbeat sends a request that was held back, if a heartbeat shows that the leader is supported.
func (m *Member) askAfterHeartbeat(r Request, done func(*Answer), work func()) {
	m.sendHeartbeatThen(func(a *Answer) {
		if a == nil || m.holdsBack(&r) {
			done(&Answer{State: Wait})
		} else {
			m.ask(r, done, work)
		}
	})
}
