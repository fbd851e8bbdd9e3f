package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/wal"
)

const (
	// discoveryHeartbeats is how long a leader listens before it assumes that every member has sent it a heartbeat.
	discoveryHeartbeats = 2
	// featureLingerHeartbeats is how long a feature stays required after the queue last needed it. Dropping the
	// requirement costs a snapshot, so it should not happen often.
	featureLingerHeartbeats = 5
)

// feature describes an extension of the journal's format that older agents do not understand. To add one, give it a
// name in package journal, list it in [journal.KnownFeatures], and add a row to the features table in this file.
type feature struct {
	name string
	// inUse reports whether the queue depends on the feature now. While it does and the feature is on, an agent without
	// the feature cannot become the leader.
	inUse func(q *queue.Queue, now time.Time) bool

	// There are two kinds of feature. A negotiated feature is one that the queue can work without. It is off while an
	// older agent could become the leader, and without tells operators what they lose meanwhile.
	without string
	// enable turns the feature's journal operations on or off. It is nil for a negotiated feature that adds none. Such
	// a feature only keeps older agents from leading, so nothing mentions it while it is not in use.
	enable func(q *queue.Queue, on bool)
	// A feature that is not negotiated cannot be turned off, so publishers must ask before they use it; see
	// [leader.permit]. inherit tells a new leader's queue that jobs up to the sequence last may use the feature.
	inherit func(q *queue.Queue, last uint64)
}

func (f *feature) isNegotiated() bool { return f.without != "" }

// These constants are the indexes into the features table.
const (
	isolationFeature = iota
	locksFeature
	costBurstFeature
	pausedKindsFeature
	pausedSchedulesFeature
	featureCount
)

// features lists the journal's features, in the order in which records name them.
var features = [featureCount]feature{
	isolationFeature: {
		name:    journal.FeatureIsolation,
		inUse:   (*queue.Queue).NeedsIsolation,
		enable:  (*queue.Queue).JournalIsolation,
		without: "a change of leader resets tenants' snoozes, spent budgets and crash counts",
	},
	locksFeature: {
		name:    journal.FeatureLocks,
		inUse:   func(q *queue.Queue, _ time.Time) bool { return q.Locks().InUse() },
		inherit: func(q *queue.Queue, last uint64) { q.Locks().Expect(last) },
	},
	costBurstFeature: {
		name:    journal.FeatureCostBurst,
		inUse:   func(q *queue.Queue, _ time.Time) bool { return usesCostBurst(q.Definition()) },
		without: "an older agent can become the leader, and then ignores cost_burst",
	},
	pausedKindsFeature: {
		name:    journal.FeaturePausedKinds,
		inUse:   func(q *queue.Queue, _ time.Time) bool { return q.HasPausedKinds() },
		inherit: func(*queue.Queue, uint64) {}, // the pauses come from the bucket
	},
	pausedSchedulesFeature: {
		name:    journal.FeaturePausedSchedules,
		inUse:   func(q *queue.Queue, _ time.Time) bool { return q.HasPausedSchedules() },
		inherit: func(*queue.Queue, uint64) {}, // the pauses come from the bucket
	},
}

// usesCostBurst reports whether the queue's limits or one of its plans set cost_burst.
func usesCostBurst(def *config.Queue) bool {
	for _, plan := range def.Plans { // order does not matter: any plan decides
		if plan.CostBurst > 0 {
			return true
		}
	}
	return def.Limits.CostBurst > 0
}

// olderLeaderNotice returns a warning if the leader that sent the given answer to a heartbeat is too old for the
// queue's definition. Otherwise it returns "".
func olderLeaderNotice(a *Answer, def *config.Queue) string {
	older := "the queue's leader, " + a.Leader + ", is an older agent: "
	switch {
	case !a.Can(negotiationAbility):
		return older + "new features are off until that agent is upgraded"
	case !a.Can(journal.FeatureCostBurst) && usesCostBurst(def):
		return older + "cost_burst has no effect until that agent is upgraded"
	case !a.Can(storageAbility) && def.FairShare.Storage:
		return older + "fair_share.storage has only part of its effect until that agent is upgraded"
	case !a.Can(spareSlotsAbility) && def.KeepsSpareSlots():
		return older + "fair_share.spare_slots has no effect until that agent is upgraded"
	case !a.Can(slowStartAbility) && def.StartsSlowly():
		return older + "fair_share.slow_start has no effect until that agent is upgraded"
	}
	return ""
}

// featureState is what the current leader knows about one extension of the journal's format: whether all agents support
// it, when the queue last needed it, and whether records list it.
type featureState struct {
	// understood is true if the leader may assume that every member that could lead supports the feature. For a feature
	// that is not negotiated, it only means that the inherited journal shows this, so publishers need not wait until
	// all members have sent a heartbeat.
	understood bool
	neededAt   time.Time // when the queue last depended on the feature, or a publisher asked for it
	named      bool      // journal records list the feature
}

// featureStates holds the leader's featureState for each extension of the journal's format.
type featureStates struct {
	of [featureCount]featureState
	// names lists the features whose named flag is set. Records share the slice, so it is replaced, never modified.
	names  []string
	notice string // says which features wait for older agents
	// restoresEnds is true once the leader has heard the fleet, while every agent that may lead has restoredEndsAbility.
	restoresEnds bool
}

// forgetNeeds makes the next journal record require only the features that are in use at that moment. Normally a
// feature stays required for a few heartbeat intervals after its last use.
func (s *featureStates) forgetNeeds() {
	for i := range s.of {
		s.of[i].neededAt = time.Time{}
	}
}

func understandsAll(p Peer) bool {
	lacks := func(name string) bool { return !slices.Contains(p.Features, name) }
	return !slices.ContainsFunc(journal.KnownFeatures(), lacks) && !lacks(restoredEndsAbility) && !lacks(tokensAbility)
}

// inheritFeatures turns on, for a new leader, the journal features that the previous leader's last record lists. They
// stay on until a heartbeat reveals an older agent that lacks them.
//
// If the queue has never had a leader, all features are turned on. That is safe because no older agent can have been
// there first: such an agent would already have become the leader.
func (l *leader) inheritFeatures(head wal.Head) {
	for i, f := range features {
		named := slices.Contains(head.Features.Names, f.name)
		l.features.of[i].understood = head.Term == 0 || named
		if f.enable != nil {
			f.enable(l.q, l.features.of[i].understood)
		} else if named && !f.isNegotiated() { // the messages that the previous leader saw are not read yet
			f.inherit(l.q, l.ends.Last)
		}
	}
	l.requireFeatures(l.w.Now())
}

// negotiate turns the optional journal features on or off. A feature is on only if every agent that could become the
// leader supports it. negotiate also updates the status warning about features that are off.
func (l *leader) negotiate(now time.Time) {
	var notices []string
	for i, f := range features {
		if !f.isNegotiated() {
			continue
		}
		older, state := l.fleet.countLacking(f.name), &l.features.of[i]
		if older > 0 && (f.enable != nil || f.inUse(l.q, now)) {
			notices = append(notices, fmt.Sprintf(
				"the journal feature %q is off, because some agents (%d) run an older version. Upgrade those agents. Until then, %s", f.name, older, f.without))
		}
		state.understood = older == 0 && (state.understood || l.hasDiscoveredFleet(now))
		if f.enable != nil {
			f.enable(l.q, state.understood)
		}
	}
	l.features.restoresEnds = l.fleet.countLacking(restoredEndsAbility) == 0 && (l.features.restoresEnds || l.hasDiscoveredFleet(now))
	l.fleet.ignoresTokens = l.fleet.anyLacks(tokensAbility)
	if l.q.Definition().FairShare.Storage && l.fleet.anyLacks(storageAbility) {
		notices = append(notices, "some agents run an older version, and ignore fair_share.storage. Upgrade those agents")
	}
	notice := strings.Join(notices, "; ")
	if notice != "" && l.features.notice == "" {
		l.m.log.Warn(notice)
	}
	l.features.notice = notice
	l.requireFeatures(l.w.Now())
}

// hasDiscoveredFleet reports whether the leader has been listening long enough to have received a heartbeat from every
// agent.
func (l *leader) hasDiscoveredFleet(now time.Time) bool {
	return now.Sub(l.fleet.listeningSince) >= discoveryHeartbeats*l.m.o.Beat
}

// requireFeatures sets which journal features the next records list, and whether those features are required. An agent
// that lacks a required feature cannot become the leader. requireFeatures runs before each record is written, so a
// feature is required from the first operation that depends on it.
//
// A record requires either all the features that it lists, or none of them. So every feature but isolation is
// listed only while it is in use. If it were always listed, it would become required along with any other feature, and
// would needlessly keep agents that lack it from leading.
func (l *leader) requireFeatures(now time.Time) {
	required, changed := false, false
	for i := range features {
		f, state := &features[i], &l.features.of[i]
		if f.inUse(l.q, now) {
			state.neededAt = now
		}
		needed := now.Sub(state.neededAt) < featureLingerHeartbeats*l.m.o.Beat
		named := needed
		if f.isNegotiated() {
			named = state.understood && (needed || f.enable != nil)
		}
		required = required || named && needed
		changed = changed || named != state.named
		state.named = named
	}
	if changed {
		l.features.names = l.features.listNames()
	}
	l.log.SetFeatures(journal.Features{Names: l.features.names, Required: required})
}

func (s *featureStates) listNames() (names []string) {
	for i, state := range s.of {
		if state.named {
			names = append(names, features[i].name)
		}
	}
	return names
}

// permit tells a publisher whether it is allowed to store jobs that use a journal feature. The row argument is the
// feature's index in the features table. The reply is one of these:
//
//   - An empty answer, if some agent lacks the feature.
//   - The state [Wait], if it is not known yet whether all agents support the feature.
//   - Otherwise, the answer that was passed as "granted".
//
// The permission is sent only after the journal requires the feature, so no agent without the feature can become the
// leader and mishandle those jobs.
func (l *leader) permit(row int, granted Answer, reply func(*Answer)) {
	now, name, state := l.w.Now(), features[row].name, &l.features.of[row]
	switch {
	case l.fleet.countLacking(name) > 0:
		reply(l.stampAnswer(Answer{}))
	case !state.understood && !l.hasDiscoveredFleet(now):
		reply(l.stampAnswer(Answer{State: Wait}))
	default:
		if !slices.Contains(l.log.Features().Names, name) {
			l.log.Force()
		}
		state.neededAt = now
		l.requireFeatures(now)
		l.commit(func() { reply(l.stampAnswer(granted)) })
	}
}
