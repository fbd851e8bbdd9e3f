package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestTheReasonOfALockNamesItsHolders(t *testing.T) {
	s := newStream(t, fair(1))
	last := s.locked(5, "p0.a", "x", 3)
	running := s.next(9)
	says := func(want string) {
		t.Helper()
		if h := s.q.HeldBackOf(s.now, last); h == nil || !strings.HasSuffix(h.Says, want) {
			t.Errorf("got %+v, want %q", h, want)
		}
	}
	says(`job 1 and 2 more hold the lock "x"`)
	s.ack(running[:1])
	says(`another job gets the lock "x" first`)
	expect.Equal(t, "the reason of the job that is offered the lock", s.q.HeldBackOf(s.now, s.messages[3]), nil)
	s.ack(running[1:2])
	last = s.locked(1, "p0.a", "x", 1)
	says(`job 3 holds the lock "x"`)
	expect.Equal(t, "a second reason", s.q.HeldBackOf(s.now, s.locked(1, "p0.b", "x", 1)).Also, "")
	s.q.Control(api.QueueControls{Paused: &api.Said{}})
	says("the queue is paused")
}

func TestPausedKindsAreListedByTheirJobs(t *testing.T) {
	s := newStream(t, fair(1))
	s.pauseKinds("few", "many", "more", "none")
	s.ofKind(1, "p0.a", "few")
	s.fill()
	expect.Equal(t, "the tenant's kinds before any turn", s.q.Profile(s.now, "a").Held, []Held{*heldByKind("few", 1)})
	s.ofKind(2, "p0.a", "many")
	s.ofKind(3, "p0.a", "more")
	s.next(1)
	expect.Equal(t, "the queue's kinds", s.q.HeldBack(s.now, 9), []Held{*heldByKind("more", 3), *heldByKind("many", 2), *heldByKind("few", 1)})
	expect.Equal(t, "a second reason", s.q.HeldBackOf(s.now, s.newest()).Also, "")
	s.q.Control(api.QueueControls{PausedKinds: []api.PausedKind{{Kind: "few"}, {Kind: "many"}, {Kind: "more"}}})
	expect.Equal(t, "resuming a kind without jobs keeps the listing", s.q.HasListing(), true)
}

func TestASingleConsumersSnoozedTenantIsShownByTheNextLeader(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 2, SingleActiveConsumer: true})
	s.publish("p0.a", "p0.a", "p1.b")
	s.end(s.next(1)[0], Settlement{WholeKey: true, Delay: time.Hour})
	s.restart()
	s.fill()
	isSnooze := func(h Held) bool { return h.Because == api.HeldBySnooze && *h.Key == "a" }
	expect.Equal(t, "the status shows the snooze", slices.ContainsFunc(s.q.HeldBack(s.now, 1), isSnooze), true)
	p := s.q.Profile(s.now, "a")
	expect.Equal(t, "the snoozed jobs", p.Held[0].Waiting, 2)
	expect.Equal(t, "the tenant's runnable jobs", p.Runnable, 0)
	expect.Equal(t, "another tenant's runnable jobs", s.q.Profile(s.now, "b").Runnable, 1)
}

func TestHeadroomLimitsOnlyTheRunnableJobsOfLowerLevels(t *testing.T) {
	for level, want := range []int{5, 3, 3} {
		def := fair(3)
		def.Limits.InFlight, def.Limits.Headroom = 5, 2
		s := newStream(t, def)
		s.publish(repeat(9, fmt.Sprintf("p%d.a", level))...)
		expect.Equal(t, fmt.Sprint("level ", level), s.q.Numbers(s.now, 1).Levels[level].Runnable, want)
	}
}

func TestTheOldestJobIsNamedOrCanBeRead(t *testing.T) {
	s := newStream(t, retrying(2, 9))
	for _, line := range []string{"p1.a", "p0.a"} {
		s.publish(line)
		s.now = s.now.Add(time.Second)
	}
	type answer struct {
		at    time.Time
		read  Read
		known bool
	}
	of := func(at time.Time, read Read, known bool) answer { return answer{at, read, known} }
	expect.Equal(t, "the level before a read", of(s.q.Oldest(1)), answer{read: Read{Filter: "p1.>", From: 1, Max: 1}})
	expect.Equal(t, "the queue before a read", of(s.q.OldestRunnable()), answer{read: Read{Filter: "p1.a", From: 1, Max: 1}})
	s.fill()
	expect.Equal(t, "the level", of(s.q.Oldest(1)), answer{at: start, known: true})
	expect.Equal(t, "the lower of two levels", of(s.q.Oldest(0)), answer{at: start.Add(time.Second), known: true})
	expect.Equal(t, "the queue", of(s.q.OldestRunnable()), answer{at: start, known: true})
}

func TestTheOldestRunnableJobCanBeASuspect(t *testing.T) {
	for _, pasts := range [][]journal.Past{{suspected}, {suspected, {}}, {{}, suspected}} {
		s := newStream(t, fair(1))
		for _, past := range pasts {
			s.inherit(1, "p0.a", past)
		}
		s.fill()
		expect.Equal(t, fmt.Sprint("the oldest of ", pasts), s.q.shares[shareKey{0, "a"}].firstRunnable(), 1)
	}
}

func TestAnUnreadBacklogShowsTheWeightThatWasAnnounced(t *testing.T) {
	s := newStream(t, fair(1))
	for _, weight := range []fairshare.Weight{3000, 0} {
		m := s.store("p0.a")
		m.Weight = weight
		s.announce(m)
	}
	expect.Equal(t, "the weight", s.q.Profile(s.now, "a").Weight, 3000)
	s.next(2)
	expect.Equal(t, "the weight of the job that started last", s.q.Profile(s.now, "a").Weight, 0)
}

func TestTheWaitOfAJobBeginsWhenItIsDue(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish("p0.a")
	s.newest().Delay = time.Minute
	s.next(1)
	for _, want := range []float64{2, 4} { // the job is delayed first, and then backs off
		s.pass(time.Minute + 2*time.Second)
		s.settle(s.next(1)[0], Nack, time.Minute)
		expect.Near(t, "the sum of the waits", s.q.usage.queue.WaitSeconds, want)
	}
	s.q.Cancel(s.newest())
	s.publish("p0.a")
	s.pass(3 * time.Second)
	s.quarantine()
	s.settle(s.next(1)[0], Nack, 0)
	s.next(1)
	expect.Near(t, "the sum with a job that was isolated and retried", s.q.usage.queue.WaitSeconds, 7)
}

func TestTenantsOfEqualSizeAreListedByKey(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.b", "p0.c", "p0.a", "p0.d")
	s.next(4)
	n := s.q.Numbers(s.now, 1)
	expect.Equal(t, "the largest", n.Keys[0].Key, "a")
	for range 20 { // the meters are in a map
		expect.Equal(t, "the busiest", s.q.Numbers(s.now, 1).Busiest, n.Keys)
	}
}

func TestAFullJournalNamesWhatFillsIt(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.inherit(2, "p0.a", journal.Past{})
	for _, want := range []string{"fairlead purge q", "fairlead dead purge q"} {
		s.end(s.next(1)[0], Settlement{Result: Reject})
		s.q.SetJournalBytes(jobsDivisor * s.q.state.JobBytes())
		expect.Equal(t, "the problem while the jobs just fit", s.q.JournalProblem(), "")
		s.q.SetJournalBytes(jobsDivisor*s.q.state.JobBytes() - 1)
		if got := s.q.JournalProblem(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWhenSharingByTimeIsSuggested(t *testing.T) {
	// Each tenant has also snoozed ten times.
	usage := func(jobs, seconds float64) Usage {
		return Usage{RecentStarts: jobs + 10, RecentSnoozed: 10, RecentSeconds: seconds}
	}
	byTurns := fair(1).FairShare
	for name, c := range map[string]struct {
		sharing     config.FairShare
		slow, quick Usage
		suggests    bool
	}{
		"much longer jobs":       {byTurns, usage(2, 45), usage(2, 5), true},
		"four times as long":     {byTurns, usage(9, 45), usage(4, 5), false},
		"four times the time":    {byTurns, usage(1, 40), usage(9, 10), false},
		"too few quick jobs":     {byTurns, usage(1, 45), usage(1, 5), false},
		"a weight that fits":     {config.FairShare{Enabled: true, Weights: map[string]config.Weight{"slow": 3000}}, usage(2, 45), usage(2, 5), false},
		"another way of sharing": {byCost().FairShare, usage(2, 45), usage(2, 5), false},
		"no sharing":             {config.FairShare{}, usage(2, 45), usage(2, 5), false},
	} {
		s := newStream(t, config.Queue{FairShare: c.sharing, ConcurrencyPerKey: 9})
		s.publish("p0.slow", "p0.quick", "p0.quick")
		running := s.next(2)
		s.q.usage.tenants["slow"].Usage, s.q.usage.tenants["quick"].Usage, s.q.usage.queue.RecentSeconds = c.slow, c.quick, 50
		if got := s.q.Pulse(s.now).Suggestion; (got != "") != c.suggests || c.suggests && !strings.Contains(got, `"slow" holds 90 %`) {
			t.Errorf("%s: got %q", name, got)
		}
		s.settle(running[0], Nack, time.Hour)
		expect.Equal(t, "the suggestion once the tenants no longer compete", s.q.Pulse(s.now).Suggestion, "")
	}
}

func TestALimitThatHoldsNoJobBackIsNotShown(t *testing.T) {
	def := fair(2)
	def.Limits.InFlight, def.Limits.Headroom = 2, 1
	s := newStream(t, def)
	s.ofKind(1, "p1.a", "mail")
	s.next(1)
	n := s.q.Numbers(s.now, 9)
	expect.Equal(t, "the queue's reasons", n.Held, nil)
	expect.Equal(t, "the tenant's reasons", s.q.Profile(s.now, "a").Held, nil)
	expect.Equal(t, "the weight in line", s.q.totals.levels[1].weight, 0)
	expect.Equal(t, "a kind without any time, which must divide nothing by zero", n.Kinds, []api.KindStat{{Kind: "mail", Running: 1, Started: 1}})
}
