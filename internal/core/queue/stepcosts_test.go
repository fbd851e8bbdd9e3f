package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// The budget never refills, so it shows what was paid. A pause for the budget comes from a second job's charge, which
// is then refunded.
func TestATenantPaysWhatItsStepsUsed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const capacity = 1 << 20
		ofQueue := rapid.Bool().Draw(t, "of the queue")
		s := newStream(t, withBudget(ofQueue, config.CostRate{Cost: capacity, Per: time.Hour}, 0))
		s.publishCosting(2, "p0.a", 0)
		running := s.next(2)
		job, other, want := running[0], running[1], int64(0)
		maybe := func(what string) bool { return rapid.Bool().Draw(t, what) }
		for i := range rapid.IntRange(1, 12).Draw(t, "steps") {
			declared := StepCost{fmt.Sprint(i), rapid.Int64Range(1, 100).Draw(t, "declared")}
			used := []StepCost{{declared.Step, rapid.Int64Range(0, 200).Draw(t, "used")}}
			if maybe("refused") {
				s.q.ChargeStep(s.now, other.Seq, StepCost{"all", capacity})
				if s.q.ChargeStep(s.now, job.Seq, StepCost{"a parallel step", 50}) {
					t.Fatal("a spent budget allows a step")
				}
				s.end(job, Settlement{Pause: journal.ForBudget})
				s.restart()
				s.q.CorrectSteps(s.now, other.Seq, []StepCost{{"all", 0}})
				if s.resume(job); maybe("prepayment unused") {
					s.end(job, rapid.SampledFrom([]Settlement{{Result: Unused}, {Result: Nack}, {Pause: journal.Stopped}}).Draw(t, "end"))
					s.resume(job)
				}
			}
			if maybe("cut off") {
				s.q.ChargeStep(s.now, job.Seq, declared)
				s.end(job, Settlement{Result: Nack})
				s.resume(job)
				want += declared.Cost
			}
			for range 2 {
				if s.q.ChargeStep(s.now, job.Seq, declared); maybe("failover") {
					s.restart()
				}
			}
			if maybe("corrected in the next run") {
				s.end(job, Settlement{})
				s.resume(job)
			}
			for range 2 {
				if s.q.CorrectSteps(s.now, job.Seq, used); maybe("failover") {
					s.restart()
				}
			}
			want += used[0].Cost
		}
		s.end(job, Settlement{}) // this refunds the rest of a prepayment
		if paid := s.q.state.Ledger.Queue.Spent + s.q.accounts.get("a").Spent; paid != want || len(s.q.state.Charges) > 0 {
			t.Fatalf("paid %d, want %d; open: %v", paid, want, s.q.state.Charges)
		}
	})
}

// One tenant's endless jobs have all slots before the other tenant arrives.
func TestStepsKeepTheBoundAndShareTheBudget(t *testing.T) {
	const amount, burst, cost, minutes = 6000, 300, 200, 10
	for _, by := range []string{"", config.ShareByCost} {
		def := withBudget(true, config.CostRate{Cost: amount, Per: time.Minute}, burst)
		def.FairShare.By = by
		s := newStream(t, def)
		s.publishCosting(8, "p0.a", 0)
		running, steps := s.next(8), map[string]int{}
		s.publishCosting(1, "p0.b", 0)
		var begins []time.Time
		for ; s.now.Sub(start) < minutes*time.Minute; s.now = s.now.Add(500 * time.Millisecond) {
			running = slices.DeleteFunc(running, func(job Taken) bool {
				if !s.q.ChargeStep(s.now, job.Seq, StepCost{fmt.Sprint(len(begins)), cost}) {
					s.end(job, Settlement{Pause: journal.ForBudget})
					return true
				}
				s.q.CorrectSteps(s.now, job.Seq, []StepCost{{fmt.Sprint(len(begins)), cost}})
				steps[job.Key]++
				begins = append(begins, s.now)
				return false
			})
			running = append(running, s.next(8-len(running))...)
		}
		for i, most := 0, (amount+burst+cost)/cost; i+most < len(begins); i++ {
			if begins[i+most].Sub(begins[i]) < time.Minute {
				t.Fatalf("by %q: more than %d steps began in a minute", by, most)
			}
		}
		if half := minutes * amount / cost / 2; min(steps["a"], steps["b"]) < half*9/10 {
			t.Errorf("by %q: the tenants ran %v steps, want about %d each", by, steps, half)
		}
	}
}

func TestARunningJobLeavesTheLastOfTheBudgetToAWaitingTenant(t *testing.T) {
	s := newStream(t, withBudget(true, config.CostRate{Cost: 100, Per: time.Hour}, 0))
	s.publishCosting(1, "p0.a", 0)
	s.publishCosting(1, "p0.b", 0)
	job := s.next(1)[0]
	if !s.q.ChargeStep(s.now, job.Seq, StepCost{"1", 60}) || s.q.ChargeStep(s.now, job.Seq, StepCost{"2", 60}) {
		t.Fatal("want only the first step to be charged")
	}
	s.end(job, Settlement{Pause: journal.ForBudget})
	if got := s.next(1); got[0].Key != "b" || !s.q.ChargeStep(s.now, s.resume(job).Seq, StepCost{"2", 60}) {
		t.Error("want b to start, and then a to resume with its step paid")
	}
}

func TestAPrepaymentCoversTheRefusedStepAndTheFailedOnesOnly(t *testing.T) {
	s := newStream(t, withBudget(true, config.CostRate{Cost: 6000, Per: time.Minute}, 10))
	s.publishCosting(1, "p0.a", 0)
	job := s.next(1)[0]
	for _, want := range []string{"true false false", "true true false"} { // the handler catches the failure of its first step
		charge := func(name string) bool { return s.q.ChargeStep(s.now, job.Seq, StepCost{name, 600}) }
		if got := fmt.Sprint(charge("primary"), charge("fallback"), charge("third")); got != want {
			t.Errorf("charged: %s, want %s", got, want)
		}
		s.end(job, Settlement{Pause: journal.ForBudget})
		s.now = s.q.Due(s.now)
		s.resume(job)
	}
	s.publishCosting(1, "p0.b", 0)
	if s.q.ChargeStep(s.now, job.Seq, StepCost{"large", 5000}) {
		t.Error("a small prepayment admits a large step out of turn")
	}
}

func TestNoWakeUpIsLost(t *testing.T) {
	for _, order := range []string{"ps", "sp", "sfp", "fsp", "pfs", "psf", "p"} {
		for _, pause := range []journal.Pause{journal.ForSignal, journal.Sleeping} {
			s := newStream(t, fair(1))
			s.publish("p0.a")
			job := s.next(1)[0]
			for _, event := range order {
				switch event {
				case 'p':
					s.end(job, Settlement{Pause: pause, Delay: time.Hour})
				case 's':
					s.q.Signal(s.now, job.Seq, time.Time{})
				case 'f':
					s.restart()
				}
			}
			if woken := len(s.next(1)) > 0; woken != (pause == journal.ForSignal && order != "p") {
				t.Errorf("%s, with pause, signal and failover in the order %s: woken is %t", pause.Reason(), order, woken)
			}
		}
	}
}
