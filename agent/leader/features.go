package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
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

	// There are two kinds of feature. A negotiated feature is one that the queue can work without. enable turns it on
	// or off, and it is off while an older agent could become the leader. without tells operators what they lose
	// meanwhile.
	enable  func(q *queue.Queue, on bool)
	without string
	// A feature that is not negotiated cannot be turned off, so publishers must ask before they use it; see
	// [leader.permit]. inherit tells a new leader's queue that jobs up to the sequence last may use the feature.
	inherit func(q *queue.Queue, last uint64)
}

func (f *feature) isNegotiated() bool { return f.enable != nil }

// These constants are the indexes into the features table.
const (
	isolationFeature = iota
	locksFeature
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
}

// forgetNeeds makes the next journal record require only the features that are in use at that moment. Normally a
// feature stays required for a few heartbeat intervals after its last use.
func (s *featureStates) forgetNeeds() {
	for i := range s.of {
		s.of[i].neededAt = time.Time{}
	}
}

func understandsAll(p Peer) bool {
	return !slices.ContainsFunc(journal.KnownFeatures(), func(name string) bool { return !slices.Contains(p.Features, name) })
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
		if f.isNegotiated() {
			f.enable(l.q, l.features.of[i].understood)
		} else if named { // the messages that the previous leader saw are not read yet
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
		if older > 0 {
			notices = append(notices, fmt.Sprintf(
				"the journal feature %q is off, because some agents (%d) run an older version. Upgrade those agents. Until then, %s", f.name, older, f.without))
		}
		state.understood = older == 0 && (state.understood || l.hasDiscoveredFleet(now))
		f.enable(l.q, state.understood)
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
// A record requires either all the features that it lists, or none of them. So a feature that cannot be turned off,
// such as locks, is listed only while it is in use. If it were always listed, it would become required along with any
// other feature, and would needlessly keep agents that lack it from leading.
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
			named = state.understood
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
