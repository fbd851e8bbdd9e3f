package leader

import (
	"errors"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file keeps agents that are too old apart from the others. They get no job, and no agent starts beside them.

// oldestSupported is the oldest version that can share a queue with this one.
const oldestSupported = "1.4.0"

// tokensAbility is an ability that all agents before oldestSupported lack. A leader of 1.4.0 also leaves it out of its answers
// while any of its members lacks it.
const tokensAbility = "publish_tokens"

// ownAbilities is what an agent lists in its heartbeats, and in its answers to them.
var ownAbilities = append(journal.KnownFeatures(), tokensAbility)

// ownFeatures is what every journal record requires, so an agent before 1.3.0 cannot become the leader. One of 1.3.0 can,
// because it knows the same features as 1.4.0.
var ownFeatures = journal.Features{Names: []string{journal.FeatureIsolation, journal.FeaturePausedSchedules}, Required: true}

var memberTooOld = Problem{"agent_too_old", "this agent is older than " + oldestSupported + ", so the queue's leader gives it no jobs. Upgrade this agent"}

// ErrLeaderTooOld means that the queue's leader is too old, or that it works with an agent which is.
var ErrLeaderTooOld = errors.New("an agent older than " + oldestSupported + " serves the queue")

func leaderTooOld(agent string) error {
	return fmt.Errorf("%w, whose leader is %s. Stop all such agents before you start this version, or upgrade them to %s first", ErrLeaderTooOld, agent, oldestSupported)
}

func isSupported(abilities []string) bool { return slices.Contains(abilities, tokensAbility) }

// support is what a member knows about the version of its queue's leader.
type support uint8

const (
	supportUnknown support = iota // no leader has answered a heartbeat yet
	supported                     // it reads this agent's requests correctly, or says that it cannot
	unsupported                   // it is older than 1.3.0
)

// learnSupport reads the leader's version from its answer to a heartbeat.
func (m *Member) learnSupport(a *Answer) {
	switch {
	case slices.Contains(a.Abilities, journal.FeaturePausedSchedules):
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
