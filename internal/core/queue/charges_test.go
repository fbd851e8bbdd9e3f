package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

var hundredAnHour = config.CostRate{Cost: 100, Per: time.Hour}

func (s *stream) queueBudget() int64 {
	return budgetOfQueue(&s.q.def.Limits).remaining(s.q.state.Ledger.Queue, s.q.at)
}

func TestAStepIsRefundedOnlyWhatWasNotWrittenOff(t *testing.T) {
	for actual, want := range map[int64]int64{0: 50, 30: 20, 150: -100, 700: -100, 2000: -100} {
		s := newStream(t, withBudget(true, hundredAnHour, 0))
		s.publishCosting(1, "p0.a", 50)
		s.next(1)
		s.q.ChargeStep(s.now, 1, StepCost{"large", 1000})
		s.restart()
		s.q.CorrectSteps(s.now, 1, []StepCost{{"large", actual}})
		expect.Equal(t, fmt.Sprint("the budget after a cost of ", actual), s.queueBudget(), want)
		expect.Equal(t, "the counted cost", s.q.usage.queue.Cost, uint64(actual))
	}
}

func TestStepsShareWhatWasWrittenOffTheirPrepayment(t *testing.T) {
	s := newStream(t, withBudget(true, hundredAnHour, 0))
	s.publishCosting(1, "p0.a", 100)
	job := s.next(1)[0]
	expect.Equal(t, "a step begins without a budget", s.q.ChargeStep(s.now, 1, StepCost{"large", 1000}), false)
	s.end(job, Settlement{Pause: journal.ForBudget})
	s.now = s.now.Add(30 * time.Minute)
	s.resume(job)
	s.q.ChargeStep(s.now, 1, StepCost{"smaller", 400})
	s.q.CorrectSteps(s.now, 1, []StepCost{{"smaller", 0}})
	s.end(job, Settlement{Result: Ack})
	expect.Equal(t, "the budget after everything was refunded", s.queueBudget(), 50)
}

func TestAStepThatIsCorrectedAfterItsRunIsCountedOnce(t *testing.T) {
	for actual, want := range map[int64]uint64{4: 10, 25: 25} {
		s := newStream(t, retrying(1, 9))
		s.publishCosting(1, "p0.a", 0)
		job := s.next(1)[0]
		s.q.ChargeStep(s.now, 1, StepCost{"cut off", 10})
		s.end(job, Settlement{Result: Nack})
		s.q.CorrectSteps(s.now, 1, []StepCost{{"cut off", actual}})
		expect.Equal(t, fmt.Sprint("the counted cost for ", actual), s.q.usage.queue.Cost, want)
	}
}

func TestStepsCountTowardsASharingByCost(t *testing.T) {
	for _, inherited := range []bool{false, true} {
		s := newStream(t, byCost())
		s.publish(slices.Concat(repeat(9, "p0.a"), repeat(30, "p0.b"))...)
		s.next(2)
		if inherited {
			s.restart()
			s.fill()
		}
		s.q.ChargeStep(s.now, 1, StepCost{"step", 9})
		s.q.CorrectSteps(s.now, 1, []StepCost{{"step", 4}})
		expect.Equal(t, "the starts", s.runOneByOne(7), "bbbbaba")
	}
}

func TestAChargeIsRememberedDuringAPauseAndNoLonger(t *testing.T) {
	for _, burst := range []int64{0, 100} {
		s := newStream(t, withBudget(true, hundredAnHour, burst))
		s.publishCosting(1, "p0.a", 1000)
		job := s.next(1)[0]
		s.end(job, Settlement{Pause: journal.GaveWay})
		expect.Equal(t, "the time of the charge is kept", len(s.q.accounts.chargedAt) > 0, burst > 0)
		s.end(s.resume(job), Settlement{Result: Ack, Cost: new(int64(30))})
		expect.Equal(t, "the budget", s.queueBudget(), 70)
		expect.Equal(t, "the charges in memory", len(s.q.accounts.charged)+len(s.q.accounts.chargedAt), 0)
		s.publishCosting(1, "p0.a", 100)
		s.wantStarts(s.next(1), 2)
		expect.Equal(t, "the charges in memory for a job within the budget", len(s.q.accounts.charged), 0)
	}
}

func TestACorrectionAfterAPauseFreesATenantsBurst(t *testing.T) {
	s := newStream(t, withBudget(false, hundredAnHour, 10))
	s.publishCosting(2, "p0.a", 1000)
	job := s.next(1)[0]
	s.end(job, Settlement{Pause: journal.GaveWay})
	s.end(s.resume(job), Settlement{Result: Ack, Cost: new(int64(1))})
	s.wantStarts(s.next(1), 2)
}

func TestAJobThatResumesPaysNoDeclaredCostTwice(t *testing.T) {
	for _, past := range []journal.Past{{Pause: journal.ForBudget, Payment: journal.PaidReported}, {Payment: journal.PaidDeclared}} {
		s := newStream(t, withBudget(true, hundredAnHour, 0))
		s.inherit(1, "p0.a", past)
		s.wantStarts(s.next(1), 1)
		expect.Equal(t, fmt.Sprintf("the budget after %+v", past), s.queueBudget(), 100)
		expect.Equal(t, "the charges for steps", len(s.q.state.Charges), 0)
	}
}

func TestAnUnusedStartLeavesOnlyItsOwnIntervalAndKeepsARefilledToken(t *testing.T) {
	def := fair(1)
	def.Limits.Rate = config.Rate{Starts: 60, Per: time.Minute}
	s := newStream(t, def)
	s.publish(repeat(3, "p0.a")...)
	var running []Taken
	for range 3 {
		s.now = s.now.Add(time.Second)
		running = append(running, s.next(1)...)
	}
	s.end(running[1], Settlement{Result: Unused})
	for i, want := range []int{1, 0, 1} {
		expect.Equal(t, fmt.Sprint("the starts in interval ", i), s.q.state.Ledger.Starts[i].Count, want)
	}
	s.wantStarts(s.next(1))
}

func TestLimitsRoundInTheSafeDirection(t *testing.T) {
	expect.Equal(t, "the time for a token", newTokenBucket(config.Rate{Starts: 3, Per: time.Second}, 0).tokenInterval, time.Second/3+1)
	b := budget{config.CostRate{Cost: 3, Per: time.Second}, 1}
	expect.Equal(t, "the time for a unit of cost", b.refilledAt(&journal.Account{}, 1), journal.Instant(time.Second/3+1))
	expect.Equal(t, "the intervals of a period", b.interval()*costIntervals, b.Per)
	for starts, want := range map[int]int{1: 1, 10: 2, 11: 3} {
		bucket, _ := newQueueLimiters(&config.Limits{Rate: config.Rate{Starts: starts, Per: time.Second}})
		expect.Equal(t, fmt.Sprint("the burst of the rate ", starts), bucket.capToBurst(99), want)
	}
	quotient, _ := mulDiv(1<<32, 1<<32, 1)
	expect.Equal(t, "a quotient that just overflows", quotient, saturated)
}

func TestTheRecordOfCostsIsShortAndBindsOnlyAfterARefund(t *testing.T) {
	b, now := budget{config.CostRate{Cost: 100, Per: costIntervals * time.Second}, 10}, journal.InstantOf(start)
	var a journal.Account
	b.recordCost(&a, now, now, 0)
	b.recordCost(&a, now, now, 111)
	expect.Equal(t, "the intervals", a.Window.Costs, []int64{111})
	expect.Equal(t, "the next start without a refund", b.windowOpensAt(&a), 0)
	b.recordCost(&a, now, now, -1)
	expect.Equal(t, "the next start after a refund", b.windowOpensAt(&a), now.Add(b.Per))
	expect.Equal(t, "the end of the record", b.windowExpiresAt(&a), now.Add(b.Per+time.Second))
	b.burst = 0
	b.recordCost(&a, now, now, 1)
	expect.Equal(t, "the record without a burst", a.Window, nil)
}

func TestAccountsThatHaveNotChangedAreNotJournalled(t *testing.T) {
	for _, def := range []config.Queue{fair(1), withBudget(true, hundredAnHour, 0), twoPlans()} {
		s := newStream(t, def)
		s.publish("p0.a")
		expect.Equal(t, "the operations before a start", len(s.effects().Ops), 0)
		s.next(1)
		hasLimits := def.Plans != nil || def.Limits.CostRate.Cost > 0
		expect.Equal(t, "a start journals an account", len(s.effects().Ops) > 1, hasLimits)
		s.restart()
		expect.Equal(t, "the operations of a new leader", len(s.effects().Ops), 0)
	}
}

func TestAThrottledTenantHasOneTimer(t *testing.T) {
	s := newStream(t, withBudget(false, hundredAnHour, 0))
	s.publishCosting(2, "p0.a", 150)
	s.next(2)
	s.q.ReplanAll()
	expect.Equal(t, "the timers", s.q.accounts.refills[0].Len(), 1)
}

func TestJitterSpreadsRetriesEvenly(t *testing.T) {
	var tenths [10]int
	for seq := range uint64(1000) {
		tenths[int(10*jitterFraction(seq, 1))]++
	}
	if slices.Min(tenths[:]) < 70 {
		t.Errorf("the tenths of the range have %v jobs", tenths)
	}
}

func TestAChargeThatChangesTwiceKeepsTrackOfWhatWasWrittenOff(t *testing.T) {
	s := newStream(t, withBudget(true, hundredAnHour, 0))
	s.publishCosting(1, "p0.a", 50)
	s.next(1)
	charge := journal.StepCharge{At: s.q.at}
	for _, cost := range []int64{1000, 400, 0} {
		charge = s.q.changeCharge(s.q.jobs.Get(1), charge, cost)
	}
	expect.Equal(t, "the budget", s.queueBudget(), 50)
}

func TestAStepIsChargedAtTheWeightOfItsOwnJob(t *testing.T) {
	s := newStream(t, byCost())
	s.publish(slices.Concat(repeat(2, "p0.a"), repeat(9, "p0.b"))...)
	s.messages[0].Weight = 4 * fairshare.One
	s.next(1)
	s.q.ChargeStep(s.now, 1, StepCost{"step", 7})
	expect.Equal(t, "the starts", s.runOneByOne(3), "bba")
}
