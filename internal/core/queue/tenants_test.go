package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

func TestOneJobStopsTheOthersForAPeriodAtMost(t *testing.T) {
	f := newFleet(t, config.Queue{Limits: config.Limits{CostRate: config.CostRate{Cost: 900_000, Per: time.Minute}}}, 0, 0)
	f.publishCosting(1, "p0.a", 1_000_000_000)
	f.publish("p0.b")
	f.expect(1, api.HeldByCostRate)
	f.failover()
	f.now = f.now.Add(59 * time.Second)
	f.expect(0, api.HeldByCostRate)
	f.now = f.now.Add(2 * time.Second)
	f.expect(1, "")
}

func twoPlans() config.Queue {
	def := fair(1)
	def.Plans = map[string]config.Plan{
		"default": {CostRate: config.CostRate{Cost: 100, Per: time.Minute}, Rate: config.Rate{Starts: 60, Per: time.Minute}, Burst: 5, InFlight: 3},
		"premium": {CostRate: config.CostRate{Cost: 1_000_000, Per: time.Hour}},
	}
	return def
}

func TestADowngradeLeavesOnePeriodOfDebtAtMost(t *testing.T) {
	for _, idle := range []bool{false, true} {
		f, plan := newFleet(t, twoPlans(), 0, 0), "premium"
		f.q.assigned = func(string) string { return plan }
		f.publishCosting(1, "p0.a", 900_000)
		job := f.expect(1, "")
		if idle {
			f.ack(job)
		}
		plan = ""
		f.q.Replan(f.now, "a")
		if p := f.q.Profile(f.now, "a"); p.PlanFrom != api.PlanDefault || *p.CostLeft != -100 {
			t.Errorf("after the downgrade: %+v, with %d left", p, *p.CostLeft)
		}
		f.publish("p0.a")
		f.expect(0, api.HeldByCostRate)
		f.failover()
		f.now = f.now.Add(61 * time.Second)
		f.expect(1, "")
	}
}

func TestAProfileHasEveryBudgetAndHold(t *testing.T) {
	f := newFleet(t, twoPlans(), 0, 0)
	f.publishCosting(5, "p0.a", 40)
	got := f.expect(3, api.HeldByInFlight)
	f.settleWith(got[0], Settlement{Result: Snooze, Delay: time.Hour, WholeKey: true})
	f.q.Control(api.QueueControls{Paused: new(api.Said)})
	p := f.q.Profile(f.now, "a")
	holds := ""
	for _, h := range p.Held {
		holds += h.Because + " " + h.Until.Sub(f.now).Round(time.Second).String()[:2] + ", "
	}
	if p.Waiting != 2 || p.InFlight != 2 || p.Later != 1 || p.Most != 3 || holds != "snoozed 1h, cost_rate 13, paused -2, " {
		t.Errorf("%+v, held by %s", p, holds)
	}
	if len(p.Budgets) != 2 || p.Budgets[0].Left != 2 || p.Budgets[0].Most != 5 || p.Budgets[1].Left != -20 || !p.Budgets[1].FullAt.Equal(f.now.Add(72*time.Second)) {
		t.Errorf("budgets: %+v", p.Budgets)
	}
	if p = f.q.Profile(f.now, "nobody"); p.Plan != "default" || p.Budgets[1].Left != 100 || !p.Budgets[1].FullAt.IsZero() {
		t.Errorf("a tenant without jobs: %+v", p)
	}
}

func TestASnoozeCanBeLifted(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for _, def := range []config.Queue{fair(1), {}, {SingleActiveConsumer: true}} {
		for _, key := range []*string{nil, new("a")} {
			f := newFleet(t, def, 0, 0)
			f.publish("p0.a", "p0.a")
			f.settleWith(f.next(1)[0], Settlement{Result: Snooze, Delay: year, WholeKey: true, WholeQueue: key == nil})
			f.failover()
			if got := f.next(2); len(got) > 0 || f.q.Unsnooze(f.now, new("b")) || key != nil && f.q.Unsnooze(f.now, nil) {
				t.Fatalf("%v started, or another snooze was lifted", lines(got))
			}
			if !f.q.Unsnooze(f.now, key) || f.q.Unsnooze(f.now, key) {
				t.Error("the snooze was not lifted once")
			}
			f.failover()
			for seq := range uint64(2) {
				got := f.next(1)
				if len(got) != 1 || got[0].Seq != seq+1 {
					t.Fatalf("after the lift, %v started", got)
				}
				f.ack(got)
			}
		}
	}
}

func TestASnoozedQueueStartsNothing(t *testing.T) {
	f := newFleet(t, fair(2), 0, 0)
	f.publish("p1.a", "p1.b")
	f.settleWith(f.next(1)[0], Settlement{Result: Snooze, Delay: time.Minute, WholeKey: true, WholeQueue: true})
	f.publish("p0.c")
	f.failover()
	if f.expect(0, api.HeldBySnooze); f.q.Due(f.now).Sub(f.now) != time.Minute {
		t.Errorf("the next timer is at %v", f.q.Due(f.now))
	}
	f.now = f.now.Add(time.Minute)
	f.expect(3, "")
}

func TestSnoozesAreNoWork(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	for _, how := range []Settlement{{Result: Snooze}, {Result: Snooze}, {Result: Ack}} {
		m := s.next(1)[0]
		s.now = s.now.Add(map[Result]time.Duration{Snooze: 10 * time.Millisecond, Ack: 600 * time.Millisecond}[how.Result])
		s.settleWith(m, how)
	}
	if u := s.q.Profile(s.now, "a").Usage; u.RecentRunSeconds/u.RecentEnded != 0.6 || u.RecentSnoozed != 2 || u.SnoozedSeconds != 0.02 {
		t.Errorf("%+v", u)
	}
}

func TestAnErasedTenantsMessagesGoFirst(t *testing.T) {
	for _, def := range []config.Queue{fair(1), {}} {
		for _, jobs := range []int{3, 200} {
			def.DedupWindow, def.History = time.Hour, &config.History{MaxAge: time.Hour}
			f := newFleet(t, def, 0, 0)
			f.publish("p0.stays")
			f.next(1)
			for range jobs {
				f.publish("p0.gone", "p0.stays")
			}
			f.ack(f.next(2 * jobs))
			f.q.Erase(f.now, "gone", f.last)
			ended := f.now
			f.now = f.now.Add(def.DedupWindow) // a new leader does not know which messages have ids
			f.failover()
			for more, turn := true, 0; more; turn = testloop.Next(turn) {
				_, more = f.q.Clean(f.now, false, Litter{Some: 10_000, Most: 1_000_000}, 64)
			}
			remains := &f.q.state.Remains
			if remains.On("p0.gone") != 0 || remains.On("p0.stays") != jobs || !f.q.TakeScrub() {
				t.Errorf("%d and %d messages are left", remains.On("p0.gone"), remains.On("p0.stays"))
			}
			if !f.q.Erased("gone", ended) || f.q.Erased("gone", f.now) || f.q.Erased("stays", ended) {
				t.Error("other jobs are hidden than those that the tenant had")
			}
			if f.q.GiveUp(f.now.Add(erasureRetention + 2*time.Hour)); f.q.accounts.get("gone") != (journal.Account{}) {
				t.Error("the erasure is remembered for ever")
			}
		}
	}
}

func TestANewLeaderKeepsTheDebtUnderAnAssignedPlan(t *testing.T) {
	f := newFleet(t, twoPlans(), 0, 0)
	f.q.assigned = func(string) string { return "premium" }
	f.publishCosting(1, "p0.a", 1_900_000)
	f.next(1)
	f.failover()
	if left := *f.q.Profile(f.now, "a").CostLeft; left != -900_000 {
		t.Errorf("%d are left", left)
	}
}

func TestWhatWasForgivenIsNotRefunded(t *testing.T) {
	for _, test := range []struct {
		declared, actual, spent int64
		failover                bool
	}{
		{declared: 5000, actual: 900, spent: 1300},
		{declared: 1500, actual: 100, spent: 500},
		{declared: 5000, actual: 3000, spent: 2000},
		{declared: 5000, actual: 0, spent: 400},
		{declared: 500, actual: 100, spent: 500, failover: true},
		{declared: 5000, actual: 900, spent: 1900, failover: true}, // rather too much
	} {
		f := newFleet(t, config.Queue{Limits: config.Limits{CostRate: config.CostRate{Cost: 1000, Per: time.Hour}}}, 0, 0)
		f.publishCosting(1, "p0.other", 400)
		f.publishCosting(1, "p0.a", test.declared)
		job := f.next(2)[1]
		if test.failover {
			f.failover()
		}
		f.settleWith(job, Settlement{Result: Ack, Cost: &test.actual})
		if spent := f.q.state.Ledger.Queue.Spent; spent != test.spent {
			t.Errorf("%+v: %d are spent", test, spent)
		}
	}
}

func TestAnOlderLeadersSnoozeCanBeLifted(t *testing.T) {
	f := newFleet(t, fair(1), 0, 0)
	f.publish("p0.a", "p0.a")
	got := f.next(2)
	f.settleWith(got[0], Settlement{Result: Snooze, Delay: 1000 * time.Hour, WholeKey: true})
	f.settleWith(got[1], Settlement{Result: Snooze, Delay: time.Hour})
	b := f.q.state.Back[1]
	b.Past.Scope = 0
	f.q.state.Back[1] = b
	f.stream.restart()
	f.q.Unsnooze(f.now, new("a"))
	if got = f.next(2); len(got) != 1 || got[0].Seq != 1 {
		t.Errorf("%d started, want the job that snoozed its tenant", len(got))
	}
}

func TestAnErasedMessageWithAnIDStaysForTheWindow(t *testing.T) {
	for failover, kept := range map[bool]int{false: 100, true: 200} { // a new leader does not know which messages have ids
		def := fair(1)
		def.DedupWindow = 2 * erasureRetention
		f := newFleet(t, def, 0, 0)
		f.publish("p0.stays")
		f.next(1)
		for i := range 200 {
			m := f.store("p0.gone")
			m.ID = map[int]string{100: "x"}[i]
			f.q.Stored(m.Line, m.Mark(), "")
			f.q.Admit(f.now, m)
		}
		f.ack(f.next(200))
		f.q.Erase(f.now, "gone", f.last)
		leftAfter := func(d time.Duration) int {
			if f.now = f.now.Add(d); failover {
				f.failover()
			}
			f.q.GiveUp(f.now)
			for more, turn := true, 0; more; turn = testloop.Next(turn) {
				_, more = f.q.Clean(f.now, false, Litter{Some: 10_000, Most: 1_000_000}, 64)
			}
			return f.q.state.Remains.On("p0.gone")
		}
		if left := []int{leftAfter(0), leftAfter(def.DedupWindow - time.Second), leftAfter(time.Second)}; !slices.Equal(left, []int{kept, kept, 0}) {
			t.Errorf("with failover %t, so many messages are left: %v", failover, left)
		}
	}
}

func TestErasingFreesTheIDOfADelayedJobThatHasRun(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Hour
	f := newFleet(t, def, 0, 0)
	job := &DelayedJob{Handle: "h1", Line: "p0.a", ID: "x", Published: f.now, Due: true}
	f.q.Publish(f.now, job, 1)
	f.q.Enter(f.now, job)
	m := f.store("p0.a")
	m.ID, m.Delayed, m.Published = "x", "h1", f.now
	f.q.Stored(m.Line, m.Mark(), "")
	f.q.Admit(f.now, m)
	f.q.Delayed(f.now).Moved("h1")
	f.ack(f.next(1))
	taken := func() bool { return f.q.IDs(f.now).StandingOf(Holder{ID: "a:x"}).Delayed.Taken }
	before := taken()
	if f.q.Erase(f.now, "a", f.last); !before || taken() {
		t.Errorf("the id is taken before: %t, and afterwards: %t", before, taken())
	}
}

// A snapshot omits the job that replaced the delayed one, so the next leader knows only the delayed job.
func TestErasingFreesTheIDOfAReplacedDelayedJob(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Hour
	f := newFleet(t, def, 0, 0)
	publishAndReplace := func(handle, id string) {
		job := &DelayedJob{Handle: handle, Line: "p0.a", ID: id, Published: f.now}
		f.q.Publish(f.now, job, 1)
		f.q.Delayed(f.now).End(&job.Job, journal.Replaced)
	}
	taken := func(id string) bool { return f.q.IDs(f.now).StandingOf(Holder{ID: "a:" + id}).Delayed.Taken }
	publishAndReplace("h1", "earlier")
	if !taken("earlier") {
		t.Error("the id is free before the erasure")
	}
	f.q.Erase(f.now, "a", f.last)
	f.now = f.now.Add(time.Second)
	publishAndReplace("h2", "later")
	if taken("earlier") || !taken("later") {
		t.Errorf("an id from before the erasure is taken: %t; one from after it: %t", taken("earlier"), taken("later"))
	}
}

func TestAnErasureDoesNotCoverReusedSequences(t *testing.T) {
	f := newFleet(t, fair(1), 0, 0)
	f.q.Erase(f.now, "a", 5000)
	f.q.state.Apply(&journal.Op{Kind: journal.Cut, Seq: 1})
	f.stream.restart()
	m := f.store("p0.a")
	m.ID = "x"
	f.q.Stored(m.Line, m.Mark(), "")
	f.ack(f.next(1))
	if s := f.q.IDs(f.now).StandingOf(Holder{Seq: 1, ID: "a:x"}); s.Withdrawn != 0 {
		t.Errorf("the id of a later job is free: %+v", s)
	}
}

func TestOnlyErasedTenantsWithMessagesAreSearchedFor(t *testing.T) {
	f := newFleet(t, fair(1), 0, 0)
	f.q.def.DedupWindow = time.Hour
	f.publish("p0.stays", "p0.gone7", "p0.gone8")
	f.ack(f.next(3))
	for i := range 100 {
		f.q.Erase(f.now, fmt.Sprint("gone", i), f.last)
	}
	f.q.cleaner.classifyErased(f.now, func(_ uint64, m journal.Remain) bool { return m.Line == "p0.gone8" })
	if e := f.q.cleaner.erasures; !slices.Equal(e.removable, []erasedRun{{"gone7", 2}}) || len(e.deferred) != 1 || e.deferred[0].key != "gone8" {
		t.Errorf("%+v", e)
	}
}

func TestSnoozesDoNotSuggestSharingByTime(t *testing.T) {
	for result, suggests := range map[Result]bool{Ack: true, Snooze: false} {
		s := newStream(t, fair(1))
		for range 200 {
			s.publish("p0.slow", "p0.quick")
		}
		for range 200 {
			m, how := s.next(1)[0], Settlement{Result: result}
			if s.now = s.now.Add(10 * time.Millisecond); m.Key == "slow" {
				s.now, how.Result = s.now.Add(time.Second), Ack
			}
			s.settleWith(m, how)
		}
		if got := s.q.Numbers(s.now, 5).Suggestion; (got != "") != suggests {
			t.Errorf("after each %s: %q", result, got)
		}
	}
}

func TestALateSettlementLeavesANewTenantOfTheSameNameAlone(t *testing.T) {
	for _, failover := range []bool{false, true} {
		f := newFleet(t, twoPlans(), 0, 0)
		f.publish("p0.a")
		job := f.expect(1, "")[0]
		token := f.q.state.Out[job.Seq].Token()
		f.q.Cancel(job.Message)
		f.q.Erase(f.now, "a", f.last)
		if failover {
			f.failover()
		}
		late := &Settlement{Seq: job.Seq, Delivery: token, Result: Snooze, Delay: time.Hour, WholeKey: true, Cost: new(int64(1_000_000))}
		if status := f.q.Settle(f.now, late); status != Cancelled {
			t.Errorf("the settlement is answered %s", status)
		}
		f.publish("p0.a")
		if p := f.q.Profile(f.now, "a"); *p.CostLeft != 100 || len(p.Held) > 0 {
			t.Errorf("the new tenant has %d left, and is held by %+v", *p.CostLeft, p.Held)
		}
		f.expect(1, "")
	}
}

func TestOnlyTheErasureRemovesItsTenantsMessages(t *testing.T) {
	f := newFleet(t, fair(1), 0, 0)
	f.publish("p0.stays")
	f.publish(repeat(40, "p0.gone")...)
	f.publish("p0.stays")
	f.ack(f.next(42))
	clean := func() (overwritten int) {
		for more, turn := true, 0; more; turn = testloop.Next(turn) {
			var op journal.Op
			if op, more = f.q.Clean(f.now, false, Litter{Some: 1, Most: 1}, 64); op.Overwrite {
				overwritten += len(op.Seqs)
			}
		}
		return overwritten
	}
	f.q.BeginErasure(f.now, "gone")
	f.failover()
	if clean(); f.q.state.Remains.On("p0.gone") != 40 || f.q.state.Remains.On("p0.stays") != 0 {
		t.Errorf("before the erasure is complete, %d messages are left", f.q.state.Remains.Len())
	}
	f.q.Erase(f.now, "gone", f.last)
	f.failover()
	if n := clean(); n != 40 || f.q.state.Remains.Len() != 0 {
		t.Errorf("%d messages were overwritten, and %d are left", n, f.q.state.Remains.Len())
	}
}

func TestLiftingASnoozeLeavesABackoffOfTheSameLength(t *testing.T) {
	s := newStream(t, retrying(1, 9))
	s.publish("p0.a", "p0.a")
	running := s.next(2)
	s.end(running[0], Settlement{Result: Nack, Delay: time.Hour})
	s.end(running[1], Settlement{WholeKey: true, Delay: time.Hour})
	s.q.Unsnooze(s.now, new("a"))
	s.wantStarts(s.next(2), 2)
}

func TestAnOperatorsWeightReachesTheTotals(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	s.q.recount()
	s.q.Control(api.QueueControls{Weights: []api.SetWeight{{Key: "a", Weight: 3}}})
	s.q.recount()
	expect.Equal(t, "the level's weight", s.q.totals.levels[0].weight, 3000)
}
