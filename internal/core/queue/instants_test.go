package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// These tests check that all parts of the queue agree at the very instant at which a wait ends.

func TestAtItsEndAWaitIsOverForEverybody(t *testing.T) {
	limited := fair(1)
	limited.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Hour}}}
	oneAnHour := config.CostRate{Cost: 1, Per: time.Hour}
	for name, c := range map[string]struct {
		def config.Queue
		end Settlement
	}{
		"a tenant's snooze":          {fair(1), Settlement{WholeKey: true, Delay: time.Hour}},
		"a single consumer's snooze": {config.Queue{SingleActiveConsumer: true}, Settlement{WholeKey: true, Delay: time.Hour}},
		"the queue's snooze":         {fair(1), Settlement{WholeQueue: true, Delay: time.Hour}},
		"a tenant's rate":            {limited, Settlement{Result: Nack}},
		"a tenant's budget":          {withBudget(false, oneAnHour, 0), Settlement{Result: Nack}},
		"the queue's budget":         {withBudget(true, oneAnHour, 0), Settlement{Result: Nack}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStream(t, c.def)
			s.publish("p0.a")
			s.end(s.next(1)[0], c.end)
			s.now = s.q.Due(s.now)
			expect.Equal(t, "the wait", s.now.Sub(start), time.Hour)
			expect.Equal(t, "the next timer", s.q.Due(s.now), time.Time{})
			p := s.q.Profile(s.now, "a")
			expect.Equal(t, "the tenant's reasons", p.Held, nil)
			expect.Equal(t, "its runnable jobs", p.Runnable, 1)
			expect.Equal(t, "it has a budget", p.CostLeft != nil, c.def.Plans["default"].CostRate.Cost > 0)
			for _, b := range p.Budgets {
				expect.Equal(t, "when its budget is full", b.FullAt, time.Time{})
			}
			expect.Equal(t, "the job's reason", s.q.HeldBackFor(s.now, 1, "p0.a"), nil)
			expect.Equal(t, "a snooze can be lifted", s.q.Unsnooze(s.now, nil) || s.q.Unsnooze(s.now, new("a")), false)
			expect.Equal(t, "a step could begin", s.q.maySpend(shareOfJob(s.q.jobs.Get(1)), 1), true)
			expect.Equal(t, "more chores are left", s.q.Chores(s.now), false)
			expect.Equal(t, "the accounts", len(s.q.state.Ledger.Tenants), 0)
			s.wantStarts(s.next(1), 1)
		})
	}
}

func TestAJobThatIsDueThisInstantObeysItsLockAndAQuarantine(t *testing.T) {
	for _, quarantined := range []bool{false, true} {
		s := newStream(t, fair(1))
		s.locked(2, "p0.a", "x", 1).Delay = time.Second
		holder := s.next(1)
		if s.pass(time.Second); quarantined {
			s.ack(holder)
			s.quarantine()
		}
		s.wantStarts(s.nextAtABusyWorker(1))
		expect.Equal(t, "it has a place in the lock's order", s.q.locks.table.IsBlocked(2), true)
	}
}

func TestAnAbandonedErasureStopsProtectingMessagesAtItsTimeout(t *testing.T) {
	s := behindARunningJob(t, "p0.a")
	s.q.BeginErasure(s.now, "a")
	s.now = s.now.Add(erasureTimeout - 1)
	s.q.BeginErasure(s.now, "b")
	for _, want := range []int{0, 1} {
		expect.Equal(t, "the removals", len(s.clean(false, Litter{NoPurges: true})), want)
		s.now = s.now.Add(1)
	}
}
