//go:build long

package recovery

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The promises about schedules and events.
const (
	promiseFannedOut = "every confirmed event runs in both subscribers"
	promiseListed    = "a live schedule is listed"
	promiseTicking   = "a live schedule keeps ticking"
	promiseUnlisted  = "a deleted schedule stays deleted"
	promiseSilent    = "no tick later than an answered DELETE publishes"
	promiseOneJob    = "a tick publishes one job"
	promiseOnTime    = "no tick runs before its time"
	promiseTickKept  = "the job of a tick is not lost"
)

var feedPromises = []string{promiseFannedOut, promiseListed, promiseTicking, promiseUnlisted, promiseSilent, promiseOneJob, promiseOnTime, promiseTickKept}

// A acceptedSchedule is a schedule whose PUT was answered. Its name is the first word of its payload.
type acceptedSchedule struct {
	name        string
	set         time.Time // when the PUT was answered
	deleteAsked time.Time // when the first DELETE was sent; zero without one
	deleted     time.Time // when a DELETE was answered; zero if none was
	found       bool      // that DELETE found the schedule
}

// A acceptedEvent is a confirmed event. Its name is the first word of its payload.
type acceptedEvent struct {
	name      string
	confirmed time.Time
}

// A feedAccounts accounts for the schedules and events of a torture run.
type feedAccounts struct {
	mu        sync.Mutex
	schedules []*acceptedSchedule
	events    []acceptedEvent
}

// addSchedule adds a schedule. Only amend may change it afterwards.
func (l *feedAccounts) addSchedule(s acceptedSchedule) *acceptedSchedule {
	l.amend(func() { l.schedules = append(l.schedules, &s) })
	return &s
}

func (l *feedAccounts) addEvent(e acceptedEvent) {
	l.amend(func() { l.events = append(l.events, e) })
}

func (l *feedAccounts) amend(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// feedOutcomes is what one fleet has made of the schedules and events. Deliveries are keyed by the payload's first word.
type feedOutcomes struct {
	// The fleet answers for what was confirmed before began. A change that was asked for before finished may have reached it.
	// After a restore, these are the times of the backup. Otherwise both are the end of the run.
	began, finished time.Time
	original        map[string][]tappedDelivery // after a restore, the deliveries of the fleet that was backed up

	deliveries map[string][]tappedDelivery
	listed     []string
	ticksAfter time.Time // each live schedule must have a later tick
}

// ran reports whether a worker has finished a matching job, either in this fleet or before the backup finished.
func (o feedOutcomes) ran(name string, matches func(tappedDelivery) bool) bool {
	acked := func(d tappedDelivery) bool { return matches(d) && len(d.acks) > 0 }
	return slices.ContainsFunc(o.deliveries[name], acked) ||
		slices.ContainsFunc(o.original[name], func(d tappedDelivery) bool { return acked(d) && d.seen.Before(o.finished) })
}

// A feedAudit compares schedules and events with their outcomes.
type feedAudit struct {
	events, live, deleted, ticks int

	broken map[string][]string // evidence, by promise
}

func (a *feedAudit) check(promise string, held bool, format string, args ...any) {
	if !held {
		a.broken[promise] = append(a.broken[promise], fmt.Sprintf(format, args...))
	}
}

func (l *feedAccounts) audit(o feedOutcomes) feedAudit {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := feedAudit{broken: map[string][]string{}}
	for _, e := range l.events {
		if !e.confirmed.Before(o.began) {
			continue
		}
		found.events++
		for _, queue := range tortureSubscribers {
			ran := o.ran(e.name, func(d tappedDelivery) bool { return d.queue == queue })
			found.check(promiseFannedOut, ran, "%s, confirmed at %s, in %s", e.name, e.confirmed.Format(ledgerClock), queue)
		}
	}
	for _, s := range l.schedules {
		found.addSchedule(s, o)
		found.addTicks(s.name, o)
	}
	return found
}

func (a *feedAudit) addSchedule(s *acceptedSchedule, o feedOutcomes) {
	var latest time.Time
	for _, d := range o.deliveries[s.name] {
		if d.tick().After(latest) {
			latest = d.tick()
		}
	}
	listed := slices.Contains(o.listed, s.name)
	evidence := fmt.Sprintf("%s, set at %s, deleted at %s (found: %v), latest tick at %s",
		s.name, s.set.Format(ledgerClock), s.deleted.Format(ledgerClock), s.found, latest.Local().Format(ledgerClock))
	switch {
	case !s.deleted.IsZero() && s.deleted.Before(o.began):
		a.deleted++
		a.check(promiseUnlisted, !listed, "%s", evidence)
		a.check(promiseSilent, !latest.After(s.deleted), "%s", evidence)
	case s.set.Before(o.began) && (s.deleteAsked.IsZero() || s.deleteAsked.After(o.finished)):
		a.live++
		a.check(promiseListed, listed, "%s", evidence)
		a.check(promiseTicking, latest.After(o.ticksAfter), "%s", evidence)
	}
}

// addTicks tells a second job from a second delivery by its sequence.
func (a *feedAudit) addTicks(name string, o feedOutcomes) {
	sequences := map[string]uint64{}
	for _, d := range o.deliveries[name] {
		if first, ok := sequences[d.id]; ok {
			a.check(promiseOneJob, d.seq == first, "%s has the sequences %d and %d", d.id, first, d.seq)
			continue
		}
		sequences[d.id] = d.seq
		a.check(promiseOnTime, !d.tick().IsZero() && !d.seen.Before(d.tick()), "%q came at %s", d.id, d.seen.Format(ledgerClock))
	}
	a.ticks += len(sequences)
	for _, d := range o.original[name] {
		if d.enqueued.Before(o.began) {
			ran := o.ran(name, func(other tappedDelivery) bool { return other.id == d.id })
			a.check(promiseTickKept, ran, "%s, stored at %s", d.id, d.enqueued.Local().Format(ledgerClock))
		}
	}
}

// tick returns the time in the id of a scheduled job, or zero if there is none.
func (d tappedDelivery) tick() time.Time {
	_, text, _ := strings.Cut(d.id, "@")
	at, _ := time.Parse(time.RFC3339, text)
	return at
}

func TestTheFeedLedgerFindsEachKindOfViolation(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	acks := []api.Status{api.StatusOK}
	tick := func(seq uint64, due, delivered int64) tappedDelivery {
		return tappedDelivery{id: "x@" + at(due).UTC().Format(time.RFC3339), seq: seq, enqueued: at(due), seen: at(delivered), acks: acks}
	}
	copied := func(queue string, delivered int64) tappedDelivery {
		return tappedDelivery{queue: queue, seen: at(delivered), acks: acks}
	}
	type seen = []tappedDelivery
	live, deleted := acceptedSchedule{set: at(1)}, acceptedSchedule{set: at(1), deleteAsked: at(4), deleted: at(5)}
	fresh := tick(9, 40, 40)
	// The backup lasts from second 10 to second 20.
	for name, c := range map[string]struct {
		emitted              int64 // 0 is a case about the schedule
		schedule             acceptedSchedule
		original, deliveries seen
		listed               bool
		want                 string
	}{
		"an event in both queues":       {emitted: 1, deliveries: seen{copied("left", 2), copied("right", 2)}},
		"twice in one queue":            {emitted: 1, deliveries: seen{copied("left", 2), copied("left", 3)}, want: promiseFannedOut},
		"delivered, but never finished": {emitted: 1, deliveries: seen{copied("left", 2), {queue: "right"}}, want: promiseFannedOut},
		"on each side of the backup":    {emitted: 1, original: seen{copied("left", 19)}, deliveries: seen{copied("right", 40)}},
		"missing from the backup":       {emitted: 1, original: seen{copied("left", 21)}, deliveries: seen{copied("right", 40)}, want: promiseFannedOut},
		"emitted during the backup":     {emitted: 11},
		"a live schedule":               {schedule: live, listed: true, deliveries: seen{fresh}},
		"not listed":                    {schedule: live, deliveries: seen{fresh}, want: promiseListed},
		"stopped":                       {schedule: live, listed: true, deliveries: seen{tick(1, 2, 40)}, want: promiseTicking},
		"a tick that is redelivered":    {schedule: live, listed: true, deliveries: seen{fresh, tick(9, 40, 41)}},
		"a tick with two jobs":          {schedule: live, listed: true, deliveries: seen{fresh, tick(10, 40, 41)}, want: promiseOneJob},
		"an early tick":                 {schedule: live, listed: true, deliveries: seen{tick(9, 40, 39)}, want: promiseOnTime},
		"a restored tick":               {schedule: live, listed: true, original: seen{tick(1, 9, 21)}, deliveries: seen{tick(1, 9, 35), fresh}},
		"a tick that was not restored":  {schedule: live, listed: true, original: seen{tick(1, 9, 21)}, deliveries: seen{fresh}, want: promiseTickKept},
		"a late job of a deleted one":   {schedule: deleted, deliveries: seen{tick(1, 5, 8)}},
		"a tick after the DELETE":       {schedule: deleted, deliveries: seen{tick(1, 6, 8)}, want: promiseSilent},
		"listed again":                  {schedule: deleted, listed: true, want: promiseUnlisted},
		"a DELETE without an answer":    {schedule: acceptedSchedule{set: at(1), deleteAsked: at(4)}},
		"set during the backup":         {schedule: acceptedSchedule{set: at(11)}},
		"deleted during the backup":     {schedule: acceptedSchedule{set: at(1), deleteAsked: at(11), deleted: at(12)}, listed: true, deliveries: seen{fresh}},
		"deleted after the backup":      {schedule: acceptedSchedule{set: at(1), deleteAsked: at(21), deleted: at(22)}, deliveries: seen{fresh}, want: promiseListed},
	} {
		var l feedAccounts
		if c.emitted > 0 {
			l.addEvent(acceptedEvent{name: "x", confirmed: at(c.emitted)})
		} else {
			c.schedule.name = "x"
			l.addSchedule(c.schedule)
		}
		o := feedOutcomes{began: at(10), finished: at(20), ticksAfter: at(30), original: map[string]seen{"x": c.original}, deliveries: map[string]seen{"x": c.deliveries}}
		if c.listed {
			o.listed = []string{"x"}
		}
		harness.Equal(t, name, strings.Join(slices.Sorted(maps.Keys(l.audit(o).broken)), ", "), c.want)
	}
}
