package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestWhichCrashesWarnATenant(t *testing.T) {
	for name, c := range map[string]struct {
		past        journal.Past
		maxAttempts int
		warns       bool
	}{
		"the second loss":                    {journal.Past{Losses: 1}, 9, false},
		"the third loss":                     {journal.Past{Losses: 2}, 9, true},
		"the first crash after many losses":  {mustRunAlone, 9, true},
		"another crash of the same job":      {journal.Past{Losses: 3, Crashes: 1}, 9, false},
		"an early attempt in isolation":      {journal.Past{Isolation: journal.Alone}, 9, false},
		"the last attempt in isolation":      {journal.Past{Isolation: journal.Alone}, 2, true},
		"the last attempt without isolation": {journal.Past{}, 2, false},
	} {
		s := newStream(t, retrying(1, c.maxAttempts))
		s.inherit(1, "p0.a", c.past)
		s.end(s.next(1)[0], crashAlone)
		expect.Equal(t, name, s.q.accounts.get("a").Blame == warningScore, c.warns)
	}
}

func TestAProvenCrasherLosesOnlyTheExcusesOfItsLosses(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.inherit(1, "p0.a", journal.Past{Losses: 3, Crashes: 1, Excused: 7})
	s.end(s.next(1)[0], crashAlone)
	expect.Equal(t, "the excused attempts", s.q.state.Back[1].Past.Excused, 5)
}

func TestACulpritClearsOnlyInnocentSuspects(t *testing.T) {
	s := newStream(t, retrying(2, 9))
	hasCrashed, cleared := journal.Past{Isolation: journal.Alone, Losses: 2, Crashes: 1}, journal.Past{Losses: suspectLosses - 1}
	cases := []struct {
		line          string
		before, after journal.Past
	}{
		{"p1.b", suspected, cleared}, {"p1.b", mustRunAlone, cleared}, {"p1.b", hasCrashed, hasCrashed},
		{"p1.b", journal.Past{}, journal.Past{}}, {"p1.a", suspected, suspected},
	}
	for _, c := range cases {
		s.inherit(1, c.line, c.before)
	}
	s.inherit(maxPerStep, "p1.b", suspected)
	s.inherit(1, "p0.a", mustRunAlone)
	s.end(s.next(1)[0], crashAlone)
	for i, c := range cases {
		expect.Equal(t, fmt.Sprint("job ", i+1), s.q.state.Back[uint64(i+1)].Past, c.after)
	}
	expect.Equal(t, "the last job of the step", s.q.state.Back[maxPerStep].Past, cleared)
	expect.Equal(t, "the first job after the step", s.q.state.Back[maxPerStep+1].Past, suspected)
}

func TestOnlyJobsThatRunAloneAndAreSettledEndAQuarantine(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish(repeat(20, "p0.a")...)
	earlier := s.next(1)
	s.quarantine()
	s.ack(earlier)
	s.end(s.next(1)[0], Settlement{Result: Unused})
	s.end(s.next(1)[0], Settlement{Result: Lost})
	for range quarantineJobs {
		s.ack(s.expect(1, api.HeldByIsolation))
	}
	s.expect(20-1-quarantineJobs, "")
	expect.Equal(t, "the counted deliveries", s.q.isolation.crashStats, crashStats{settled: 1 + quarantineJobs})
}

func TestARevokedJobHoldsUpItsQuarantinedTenantUntilTheQuarantineEnds(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(3, "p0.a")...)
	s.quarantine()
	s.q.Cancel(s.next(1)[0].Message)
	s.q.ReplanAll() // this makes the queue look at the tenant again
	s.now = s.now.Add(crashRetention - 1)
	s.wantStarts(s.next(9))
	s.now = s.now.Add(1)
	s.wantStarts(s.next(9), 2, 3)
}

func TestAQuarantineLeavesTheBacklogInTheStream(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(9, "p0.a")...)
	s.quarantine()
	s.wantStarts(s.nextAtABusyWorker(9))
	expect.Equal(t, "the jobs in the journal", len(s.q.state.Back), 1)
	expect.Equal(t, "a job without an id is marked as plain", s.q.state.Back[1].Plain, true)
}

func TestCrashStatsAreHalvedAtTheirWindow(t *testing.T) {
	var stats crashStats
	for i := range 10 {
		stats.record(i < 7, 10)
	}
	expect.Equal(t, "the counts, rounded in the tenant's favour", stats, crashStats{lost: 3, settled: 2})
}

func TestAQuarantinedTenantsSnoozeEndsOnTime(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a")
	s.quarantine()
	job := s.next(1)[0]
	s.end(job, Settlement{WholeKey: true, Delay: time.Second})
	s.q.Cancel(job.Message) // only the tenant's own timer is left
	s.pass(time.Second)
	s.wantStarts(s.next(1), 2)
}
