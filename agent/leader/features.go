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
	// discoveryHeartbeats is for how many beats a leader listens before it believes that it has heard every member.
	discoveryHeartbeats = 2
	// featureLingerHeartbeats is for how many beats features stay required after the last need, because dropping that costs a snapshot.
	featureLingerHeartbeats = 5
)

// feature is an extension of the journal's format that older agents do not understand. To add one, give it a name in package journal,
// list it in [journal.KnownFeatures], and add a row to features.
type feature struct {
	name string
	// inUse reports whether the queue depends on the feature now. While it does, the journal keeps agents without it from leading.
	inUse func(q *queue.Queue, now time.Time) bool

	// A feature is one of two kinds. The queue can do without a negotiated one: enable switches it off while an older agent may lead, and
	// without describes what is lost meanwhile.
	enable  func(q *queue.Queue, on bool)
	without string
	// Any other feature cannot wait, so publishers must ask before they use it; see [leader.permit]. inherit tells a new leader's queue
	// that the stream may have jobs that use the feature, up to the sequence last.
	inherit func(q *queue.Queue, last uint64)
}

func (f *feature) isNegotiated() bool { return f.enable != nil }

// The positions of the rows of features.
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

// featureState is what one leader knows about one feature.
type featureState struct {
	// understood is true if the leader may assume that every member that may lead understands the feature. For a feature that is not
	// negotiated, it only says that the inherited journal vouches for that, so that publishers need not wait for the roll call.
	understood bool
	neededAt   time.Time // when the queue last depended on the feature, or a publisher asked for it
	named      bool      // records name the feature
}

// featureStates holds the state of each row of features.
type featureStates struct {
	of     [featureCount]featureState
	names  []string // of the named features; records share the slice, so it is replaced and never changed
	notice string   // says which features wait for older agents
}

// forgetNeeds makes the next record require only the features that are in use at that moment.
func (s *featureStates) forgetNeeds() {
	for i := range s.of {
		s.of[i].neededAt = time.Time{}
	}
}

func understandsAll(p Peer) bool {
	return !slices.ContainsFunc(journal.KnownFeatures(), func(name string) bool { return !slices.Contains(p.Features, name) })
}

// inheritFeatures goes on with the previous leader's features until a beat objects. A journal that nobody has led begins with all of
// them: an older agent that was there first would have led it.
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

// negotiate switches each negotiated feature on if every member that may lead understands it, and off otherwise.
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

// hasDiscoveredFleet reports whether every member has had time for a beat.
func (l *leader) hasDiscoveredFleet(now time.Time) bool {
	return now.Sub(l.fleet.listeningSince) >= discoveryHeartbeats*l.m.o.Beat
}

// requireFeatures keeps older agents out of the journal while the queue depends on a feature. It runs before each record, so that begins
// with the first operation that needs it.
//
// A record requires all of its features or none. So a feature that is not negotiated is named only while it is in use. Otherwise an
// agent that lacks only that feature could not lead a queue that needs another one.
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
	l.log.Use(journal.Features{Names: l.features.names, Required: required})
}

func (s *featureStates) listNames() (names []string) {
	for i, state := range s.of {
		if state.named {
			names = append(names, features[i].name)
		}
	}
	return names
}

// permit tells a publisher whether it may store jobs that use the feature in a row of features. granted is the answer for yes. Before
// the leader sends that, the journal keeps agents without the feature from leading.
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
