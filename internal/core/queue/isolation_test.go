package queue

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// settleWith settles a job that has a slot.
func (s *stream) settleWith(m Taken, how Settlement) Status {
	r, _ := s.q.jobs.Delivery(m.Seq)
	how.Seq, how.Delivery = m.Seq, r.Token()
	status := s.q.Settle(s.now, &how)
	if !s.q.HasListing() {
		s.list()
	}
	return status
}

// expect takes all that may start, and checks how many that are and what holds the rest.
func (s *stream) expect(n int, because string) []Taken {
	s.t.Helper()
	got, reason := s.next(100), ""
	if held := s.q.HeldBack(s.now, 1); len(held) > 0 {
		reason = held[0].Because
	}
	if len(got) != n || reason != because {
		s.t.Fatalf("%v started and the rest is held by %q; want %d and %q", lines(got), reason, n, because)
	}
	return got
}

func (s *stream) publishCosting(n int, line string, cost int64) {
	for range n {
		s.publish(line)
		s.messages[s.last-1].Cost = &cost
	}
}

func TestTimeIsSharedByWeightAfterALiveChange(t *testing.T) {
	def := fair(1)
	def.FairShare.Weights = map[string]config.Weight{"quick": 3000}
	f := newFleet(t, def, 2, 8)
	f.length = func(m Taken) time.Duration {
		return map[string]time.Duration{"slow": time.Second, "quick": 3 * fleetStep}[m.Key]
	}
	f.publish(append(repeat(500, "p0.slow"), repeat(8000, "p0.quick")...)...)
	slow := func(what string, least, most time.Duration) {
		f.run(3 * time.Second)
		clear(f.used)
		f.run(5 * time.Second)
		if got := 100 * f.used["slow"] / (f.used["slow"] + f.used["quick"]); got < least || got > most {
			t.Errorf("%s: slow jobs have %d %% of the time", what, got)
		}
	}
	slow("by turns", 88, 100)
	def = f.q.def
	def.FairShare.By = config.ShareByTime
	f.q.Define(def)
	f.list()
	slow("by time", 20, 30)
	f.failover()
	slow("under the next leader", 20, 30)
}

func TestCostIsSharedAsCorrected(t *testing.T) {
	for _, declared := range []int64{0, 100, 1000, 5000} {
		def := fair(1)
		def.FairShare.By = config.ShareByCost
		f := newFleet(t, def, 1, 4)
		f.outcome = func(m Taken) Settlement {
			actual := map[string]int64{"large": 1000, "small": 100}[m.Key]
			return Settlement{Result: Ack, Cost: &actual}
		}
		f.publishCosting(1000, "p0.large", declared)
		f.publishCosting(1000, "p0.small", 100)
		f.run(11 * time.Second)
		if n := f.acked["large"]; n < 75 || n > 85 {
			t.Errorf("declared as %d: %v", declared, f.acked)
		}
	}
}

func TestABudgetIsOverdrawnCorrectedAndKept(t *testing.T) {
	rate := config.CostRate{Cost: 600, Per: time.Minute}
	for _, def := range []config.Queue{{Limits: config.Limits{CostRate: rate, CostBurst: 600}}, {Plans: map[string]config.Plan{"default": {CostRate: rate}}}} {
		f := newFleet(t, def, 0, 0)
		f.publishCosting(20, "p0.a", 400)
		got := f.expect(2, api.HeldByCostRate)
		f.failover()
		actual := int64(700)
		f.settleWith(got[0], Settlement{Result: Ack, Cost: &actual})
		f.failover()
		if wait := f.q.Due(f.now).Sub(f.now); wait != 50100*time.Millisecond {
			t.Errorf("a debt of 500 takes %v", wait)
		}
		f.now = f.now.Add(50 * time.Second)
		f.expect(0, api.HeldByCostRate)
		f.settleWith(got[1], Settlement{Result: Unused})
		f.expect(1, api.HeldByCostRate)
		f.now = f.now.Add(time.Hour)
		f.expect(2, api.HeldByCostRate)
	}
}

func TestAHugeDebtDoesNotWrapAround(t *testing.T) {
	f := newFleet(t, config.Queue{Plans: map[string]config.Plan{"default": {CostRate: config.CostRate{Cost: 1, Per: 24 * time.Hour}}}}, 0, 0)
	f.publishCosting(2, "p0.a", 1_000_000_000)
	f.expect(1, api.HeldByCostRate)
	f.now = f.now.AddDate(1, 0, 0)
	f.failover()
	f.expect(0, api.HeldByCostRate)
}

func TestARateIsACeilingThatABacklogNearlyReaches(t *testing.T) {
	const periods, steps = 6, 500
	for _, r := range []config.Rate{{Starts: 1, Per: time.Second}, {Starts: 20, Per: time.Second}, {Starts: 600, Per: time.Minute}, {Starts: 10, Per: 24 * time.Hour}} {
		f := newFleet(t, config.Queue{Limits: config.Limits{Rate: r}}, 0, 0)
		f.publish(repeat((periods+1)*r.Starts, "p0.a")...)
		var starts []time.Time
		for step := range periods * steps {
			for range strings.FieldsSeq(f.order(r.Starts, 64)) {
				if n := len(starts) - r.Starts; n >= 0 && f.now.Sub(starts[n]) <= r.Per {
					t.Fatalf("%s: start %d is one too many", r, len(starts)+1)
				}
				starts = append(starts, f.now)
			}
			if f.now = f.now.Add(r.Per / steps); step%170 == 0 {
				f.failover()
			}
		}
		if len(starts) < periods*r.Starts*9/10 {
			t.Errorf("%s: %d starts in %d periods", r, len(starts), periods)
		}
	}
}

func TestOnlyWhoHasSpentWaitsUnderANewLeader(t *testing.T) {
	f := newFleet(t, config.Queue{Plans: map[string]config.Plan{"default": {Rate: config.Rate{Starts: 10, Per: time.Hour}}}}, 0, 0)
	f.publish("p0.a", "p0.a")
	f.ack(f.expect(1, api.HeldByRate))
	f.failover()
	f.publish("p0.b")
	if got := f.expect(1, api.HeldByRate); got[0].Key != "b" {
		t.Errorf("%v started", lines(got))
	}
}

func TestHeadroom(t *testing.T) {
	def := fair(2)
	def.Limits, def.StarvationGuard = config.Limits{InFlight: 4, Headroom: 1}, 4
	f := newFleet(t, def, 1, 8)
	f.publish(repeat(100, "p1.low")...)
	low := f.expect(3, api.HeldByHeadroom)
	f.publish(repeat(500, "p0.high")...)
	f.ack(append(low, f.expect(1, api.HeldByInFlight)...))
	f.length = func(m Taken) time.Duration { return time.Duration(1+m.Seq%7) * fleetStep }
	if f.run(2 * time.Second); f.acked["low"] < f.acked["high"]/5 {
		t.Errorf("the guard does not act under a flood: %v", f.acked)
	}
}

func TestASnoozedTenantLosesNoAttemptAndDelaysNobody(t *testing.T) {
	for _, def := range []config.Queue{fair(2), {Levels: 2}} {
		def.Retry.MaxAttempts = 1
		f := newFleet(t, def, 0, 0)
		f.publish("p0.a")
		f.settleWith(f.next(1)[0], Settlement{Result: Snooze, Delay: time.Minute, WholeKey: true})
		f.expect(0, api.HeldBySnooze)
		f.failover()
		f.publish("p0.a", "p1.a", "p1.b")
		f.messages[1].Expires = f.now.Add(time.Second)
		f.ack(f.expect(1, api.HeldBySnooze))
		if h := f.q.HeldBackFor(f.now, 3, "p1.a"); h == nil || !h.Until.Equal(start.Add(time.Minute)) {
			t.Errorf("job 3 is held by %+v", h)
		}
		f.now = f.now.Add(time.Minute)
		if got := f.expect(2, ""); got[0].Attempt != 1 || got[0].Snoozes != 1 || got[1].Attempt != 1 || got[1].Snoozes != 0 {
			t.Errorf("afterwards: %+v", got)
		}
	}
}

func TestASnoozeSetsNoJobAside(t *testing.T) {
	s := newStream(t, config.Queue{})
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "b"}}}) // left from an earlier definition
	s.publish(append(repeat(1000, "p0.a"), "p0.b", "p0.c", "p0.b")...)
	s.settleWith(s.next(1)[0], Settlement{Result: Snooze, Delay: time.Minute, WholeKey: true})
	s.wantRuns("the others, in the order of their arrival", 1001, 1002, 1003)
	if n := len(s.q.state.Back); n != 1 {
		t.Errorf("the journal has %d jobs that came back", n)
	}
	s.now = s.now.Add(time.Minute)
	if s.restart(); s.q.keyed {
		t.Error("the next leader tells tenants apart although none is snoozed")
	}
}

func TestARevokedJobKeepsItsSlot(t *testing.T) {
	ends := map[string]func(*fleet, Taken){
		"settled":      func(f *fleet, m Taken) { f.settleWith(m, Settlement{Result: Ack}) },
		"let go":       func(f *fleet, _ Taken) { f.q.Beat(f.now, &Beat{Boot: "b", Open: f.take + 1}) },
		"agent silent": func(f *fleet, _ Taken) { f.q.GiveUp(f.now.Add(time.Minute)) },
	}
	for name, end := range ends {
		for _, cancel := range []bool{true, false} {
			f := newFleet(t, config.Queue{OrderedKeys: true, Timeout: time.Hour, Retry: config.Retry{MaxAttempts: 1}}, 0, 0)
			f.publish("p0.a", "p0.a")
			f.messages[0].Timeout = 2 * time.Second
			m := f.next(1)[0]
			if f.failover(); cancel {
				f.q.Cancel(m.Message)
			}
			f.now = f.now.Add(2*time.Second + jobs.Grace)
			f.expect(0, api.HeldByInFlight)
			want := Holding{Seq: 1, Take: 1, Cancelled: cancel, TimedOut: !cancel, Keep: true}
			if told := takeAndReset(&f.effects().Revocations); len(told) != 1 || told[0] != (Revocation{"b", want}) {
				t.Errorf("pushed: %+v", told)
			}
			f.failover()
			if told := f.q.Beat(f.now, &Beat{Boot: "b", Open: 2, Held: []Holding{{Seq: 1, Take: 1}}}); len(told) != 1 || told[0] != want {
				t.Errorf("the next leader says %+v", told)
			}
			f.expect(0, api.HeldByInFlight)
			end(f, m)
			if got, why := f.expect(1, ""), f.q.state.Back[1].Why; got[0].Seq != 2 || strings.Contains(why, "timeout") == cancel {
				t.Errorf("%s, cancelled %t: %d follows the error %q", name, cancel, got[0].Seq, why)
			}
		}
	}
}

func retrying(levels, attempts int) config.Queue {
	def := fair(levels)
	def.Retry = config.Retry{MaxAttempts: attempts, Backoff: []time.Duration{time.Second}}
	return def
}

// Neither side starves, and the tenant gets all slots back once its jobs are repaired.
func TestAFloodOfCrashesLeavesOthersMostOfTheTime(t *testing.T) {
	for _, workers := range []int{1, 4} {
		f := newFleet(t, retrying(1, 3), workers, 4)
		f.length = func(m Taken) time.Duration { return time.Duration(10+m.Seq%20) * fleetStep }
		f.publish(append(repeat(2000, "p0.poison"), repeat(8000, "p0.good")...)...)
		f.run(40 * time.Second)
		clear(f.used)
		dead := f.dead["poison"]
		f.run(30 * time.Second)
		if f.used["good"] < time.Duration(workers)*4*18*time.Second || f.dead["good"] > 0 || f.dead["poison"] == dead {
			t.Errorf("%d workers: used %v, dead %v", workers, f.used, f.dead)
		}
		f.outcome = func(Taken) Settlement { return Settlement{Result: Ack} }
		if f.run(40 * time.Second); f.acked["poison"] < 100 {
			t.Errorf("%d workers, after the repair: %v", workers, f.acked)
		}
	}
}

func TestALongJobIdlesItsWorkerOnlyOnce(t *testing.T) {
	f := newFleet(t, retrying(1, 2), 1, 2)
	f.length = func(m Taken) time.Duration {
		return map[string]time.Duration{"long": 5 * time.Minute, "good": time.Second}[m.Key]
	}
	f.publish("p0.long")
	f.run(time.Second)
	f.publish("p0.bystander")
	f.settleWith(f.next(1)[0], Settlement{Result: Lost, Crashed: true})
	f.publish(repeat(1000, "p0.good")...)
	if f.run(290 * time.Second); f.acked["good"] < 270 || f.acked["bystander"] > 0 {
		t.Errorf("beside the long job: %v", f.acked)
	}
	if f.run(20 * time.Second); f.acked["bystander"] != 1 {
		t.Errorf("after it: %v", f.acked)
	}
}

func TestAStartThatNoAppSawIsRefunded(t *testing.T) {
	rate := config.Rate{Starts: 1, Per: time.Hour}
	f := newFleet(t, config.Queue{Limits: config.Limits{Rate: rate}, Plans: map[string]config.Plan{"default": {Rate: rate}}}, 0, 0)
	f.publish("p0.a", "p0.a")
	f.expect(1, api.HeldByRate)
	f.now = f.now.Add(time.Second)
	f.failover()
	f.q.Beat(f.now, &Beat{Boot: "b", Open: f.take + 1})
	f.failover()
	f.expect(1, api.HeldByRate)
}

func TestAJobThatNeverArrivedDoesNotTimeOut(t *testing.T) {
	s := newStream(t, config.Queue{Timeout: time.Second, Retry: config.Retry{MaxAttempts: 1}})
	s.publish("p0.a")
	s.next(1)
	s.now = s.now.Add(3 * time.Second)
	s.q.Beat(s.now, &Beat{Boot: "b", Open: s.take + 1})
	s.expect(1, "")
}

func TestManyTenantsThatShareTimeAreReadInBulk(t *testing.T) {
	longtest.Only(t)
	const tenants, all = 10_000, 30_000
	def := fair(1)
	def.FairShare.By = config.ShareByTime
	s := newStream(t, def)
	for i := range all {
		s.store(fmt.Sprint("p0.t", i%tenants))
	}
	s.list()
	for taken, turn := 0, 0; taken < all; turn = testloop.Next(turn) {
		got := s.next(32)
		s.now = s.now.Add(time.Duration((0.5 + jitterFraction(s.take, 0)) * float64(time.Millisecond)))
		s.ack(got)
		taken += len(got)
	}
	if s.reads > all/100 {
		t.Errorf("%d reads for %d jobs", s.reads, all)
	}
}

// BenchmarkKeysApart reports what it costs to tell many tenants apart.
func BenchmarkKeysApart(b *testing.B) {
	for name, limit := range map[string]int{"no": 0, "yes": 1 << 30} {
		b.Run(name, func(b *testing.B) {
			s := newStream(b, config.Queue{ConcurrencyPerKey: limit})
			for i := range 200_000 {
				s.store(fmt.Sprint("p0.k", i%100_000))
			}
			var before, after runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			for b.Loop() {
				s.restart()
				s.fill()
			}
			runtime.GC()
			runtime.ReadMemStats(&after)
			b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "heap-MiB")
			runtime.KeepAlive(s)
		})
	}
}

func TestALateDelayIsRefused(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(4, "p0.a")...)
	for i, m := range s.next(4) {
		own := Settlement{Seq: m.Seq, Delivery: s.q.state.Out[m.Seq].Delivery, Result: Snooze, Delay: time.Minute, Reason: strings.Repeat("long ", 20)}
		first, want := own, OK
		if i%2 == 1 {
			first, want = Settlement{Result: Lost, Reason: "its lease has expired", By: "b"}, Expired
		}
		own.Again = i >= 2
		if s.settleWith(m, first); s.q.Settle(s.now, &own) != want {
			t.Errorf("a snooze after %s is not answered %s; repeated by its agent: %t", first.Result, want, own.Again)
		}
	}
}

func TestARepeatedNackIsConfirmedAfterTheNextAttemptBegan(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	m := s.next(1)[0]
	nack := Settlement{Seq: m.Seq, Delivery: s.q.state.Out[m.Seq].Delivery, Result: Nack, Timed: true}
	s.settleWith(m, nack)
	s.next(1)
	for again, want := range map[bool]Status{true: OK, false: Expired} {
		if nack.Again = again; s.q.Settle(s.now, &nack) != want || s.q.jobs.InFlight() != 1 {
			t.Errorf("repeated by its agent: %t; want %s, and the next attempt left alone", again, want)
		}
	}
}

func TestARepeatedDelayIsConfirmedAfterItHasEnded(t *testing.T) {
	for name, own := range map[string]Settlement{
		"a nack":    {Result: Nack, Delay: time.Second},
		"a backoff": {Result: Nack, Delay: Backoff},
		"a snooze":  {Result: Snooze, Delay: time.Second},
	} {
		for _, takenBack := range []bool{false, true} {
			s := newStream(t, fair(1))
			s.publish("p0.a")
			m := s.next(1)[0]
			own.Seq, own.Delivery, own.Timed = m.Seq, s.q.state.Out[m.Seq].Delivery, true
			first, repeat := own, OK
			if takenBack {
				first, repeat = Settlement{Result: Lost, Reason: "its lease has expired", By: "b"}, Expired
			}
			s.settleWith(m, first)
			s.now = s.now.Add(2 * time.Second)
			next := s.next(1)[0]
			for again, want := range map[bool]Status{true: repeat, false: Expired} {
				late := own
				late.Again = again
				if got := s.q.Settle(s.now, &late); got != want || s.q.jobs.InFlight() != 1 {
					t.Errorf("%s, taken back: %t, repeated by its agent: %t; got %s, want %s", name, takenBack, again, got, want)
				}
			}
			if s.settleWith(next, Settlement{Result: Ack}); len(s.q.previousAttempts) > 0 {
				t.Errorf("%s is remembered after its job has ended", name)
			}
		}
	}
}

func TestExcusedAttemptsDoNotLengthenTheBackoff(t *testing.T) {
	for _, result := range []Result{Nack, TimedOut} {
		s := newStream(t, config.Queue{Retry: config.Retry{MaxAttempts: 9, Backoff: []time.Duration{time.Second, time.Hour}}})
		s.publish("p0.a")
		s.settleWith(s.next(1)[0], Settlement{Result: Lost, Stop: AgentStop})
		s.settle(s.next(1)[0], result, Backoff)
		if got := s.q.state.Back[1].Until.Sub(s.now); got != time.Second {
			t.Errorf("after %v, the job waits for %v", result, got)
		}
	}
}
