package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/wal"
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
	l.useFeatures(slices.DeleteFunc(journal.KnownFeatures(), func(name string) bool {
		return head.Term > 0 && !slices.Contains(head.Features.Names, name)
	}))
}

// negotiate uses the features that every member understands that may lead.
func (l *leader) negotiate(now time.Time) {
	var names []string
	notice := ""
	for _, name := range journal.KnownFeatures() {
		switch older := l.fleet.lacking(name); {
		case older > 0:
			notice = fmt.Sprintf("the journal feature %q waits for older agents (%d) to be upgraded: until then, a change of leader "+
				"forgets snoozed tenants, spent budgets and crash counts", name, older)
		case slices.Contains(l.log.Features().Names, name), now.Sub(l.fleet.began) >= rollCall*l.m.o.Beat:
			names = append(names, name)
		}
	}
	if notice != "" && l.fleet.notice == "" {
		l.m.log.Warn(notice)
	}
	l.fleet.notice = notice
	l.useFeatures(names)
}

func (l *leader) useFeatures(names []string) {
	l.q.JournalIsolation(slices.Contains(names, journal.FeatureIsolation))
	l.log.Use(journal.Features{Names: names, Required: l.log.Features().Required && len(names) > 0})
	l.requireFeatures(l.w.Now())
}

// requireFeatures locks older agents out of the journal while the queue depends on a feature. It runs before each record, so the lock
// comes with the first operation that needs it.
func (l *leader) requireFeatures(now time.Time) {
	if l.q.NeedsIsolation(now) {
		l.fleet.needed = now
	}
	f := l.log.Features()
	f.Required = len(f.Names) > 0 && now.Sub(l.fleet.needed) < requiredBeats*l.m.o.Beat
	l.log.Use(f)
}
