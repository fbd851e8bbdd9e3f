package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/wal"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// rollCall is for how many beats a leader listens before it believes that it has heard every member.
	rollCall = 2
	// requiredBeats is for how many beats features stay required after the last need, because dropping that costs a snapshot.
	requiredBeats = 5
)

func understandsAll(p Peer) bool {
	return !slices.ContainsFunc(journal.KnownFeatures(), func(name string) bool { return !slices.Contains(p.Features, name) })
}

// inheritFeatures goes on with the previous leader's features until a beat objects. A journal that nobody has led begins with all of
// them: an older agent that was there first would have led it.
func (l *leader) inheritFeatures(head wal.Head) {
	locks := slices.Contains(head.Features.Names, journal.FeatureLocks)
	if locks { // the messages that the previous leader saw are not read yet
		l.q.Locks().Expect(l.ends.Last)
	}
	l.fleet.vouched = head.Term == 0 || locks
	l.useIsolation(head.Term == 0 || slices.Contains(head.Features.Names, journal.FeatureIsolation))
}

// negotiate journals isolation if every member that may lead understands that.
func (l *leader) negotiate(now time.Time) {
	older, notice := l.fleet.lacking(journal.FeatureIsolation), ""
	if older > 0 {
		notice = fmt.Sprintf("the journal feature %q is off, because some agents (%d) run an older version. Upgrade those agents. Until then, a change of leader resets tenants' snoozes, spent "+
			"budgets and crash counts", journal.FeatureIsolation, older)
	}
	if notice != "" && l.fleet.notice == "" {
		l.m.log.Warn(notice)
	}
	l.fleet.notice = notice
	l.useIsolation(older == 0 && (l.fleet.isolation || l.heardFleet(now)))
}

// heardFleet reports whether every member has had time for a beat.
func (l *leader) heardFleet(now time.Time) bool { return now.Sub(l.fleet.began) >= rollCall*l.m.o.Beat }

func (l *leader) useIsolation(understood bool) {
	l.fleet.isolation = understood
	l.q.JournalIsolation(understood)
	l.requireFeatures(l.w.Now())
}

// requireFeatures keeps older agents out of the journal while the queue depends on a feature. It runs before each record, so that begins
// with the first operation that needs it.
//
// A record requires all of its features or none. So locks are named only while they are in use: otherwise an agent that lacks only
// them could not lead a queue that needs isolation.
func (l *leader) requireFeatures(now time.Time) {
	f := &l.fleet
	if l.q.NeedsIsolation(now) {
		f.needed = now
	}
	if l.q.Locks().InUse() {
		f.locksNeeded = now
	}
	recently := func(t time.Time) bool { return now.Sub(t) < requiredBeats*l.m.o.Beat }
	names := isolationAndLocks
	if !f.isolation {
		names = names[1:]
	}
	if !recently(f.locksNeeded) {
		names = names[:len(names)-1]
	}
	l.log.Use(journal.Features{Names: names, Required: f.isolation && recently(f.needed) || recently(f.locksNeeded)})
}

// isolationAndLocks is shared by all records, and never changed.
var isolationAndLocks = []string{journal.FeatureIsolation, journal.FeatureLocks}

// allowLocks tells a publisher whether it may store jobs with locks. Before it says yes, the journal keeps older agents from leading.
func (l *leader) allowLocks(reply func(*Answer)) {
	now := l.w.Now()
	switch {
	case l.fleet.lacking(journal.FeatureLocks) > 0:
		reply(l.answer(Answer{}))
	case !l.fleet.vouched && !l.heardFleet(now):
		reply(l.answer(Answer{State: Wait}))
	default:
		if !slices.Contains(l.log.Features().Names, journal.FeatureLocks) {
			l.log.Force()
		}
		l.fleet.locksNeeded = now
		l.requireFeatures(now)
		l.commit(func() { reply(l.answer(Answer{Locks: true})) })
	}
}
