package queue

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// withBudget returns a definition with a budget for the whole queue, or for each tenant.
func withBudget(ofQueue bool, rate config.CostRate, burst int64) config.Queue {
	def := fair(1)
	if ofQueue {
		def.Limits.CostRate, def.Limits.CostBurst = rate, burst
	} else {
		def.Plans = map[string]config.Plan{"default": {CostRate: rate, CostBurst: burst}}
	}
	return def
}

func TestCostBurstBoundsEveryPeriodAndReachesTheRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const amount, periods = 10_000, 5
		burst, largest := rapid.Int64Range(1, 3*amount).Draw(t, "burst"), rapid.Int64Range(500, amount/5).Draw(t, "largest job")
		s := newStream(t, withBudget(rapid.Bool().Draw(t, "of the queue"), config.CostRate{Cost: amount, Per: time.Minute}, burst))
		s.now = s.now.Add(time.Hour) // an idle budget must not grow beyond its burst
		began := s.now
		var times []time.Time
		var costs []int64
		for turn := 0; s.now.Sub(began) < periods*time.Minute; turn++ {
			if turn > 2000 { // The budget allows about 330 of the cheapest jobs, and each takes a turn or two.
				t.Fatalf("%d jobs have started, and only %v has passed", len(times), s.now.Sub(began))
			}
			if s.q.Pulse(s.now).Waiting == 0 {
				s.publishCosting(1, "p0.a", rapid.Int64Range(largest/2, largest).Draw(t, "cost"))
			}
			if got := s.next(1); len(got) == 1 {
				times, costs = append(times, s.now), append(costs, got[0].DeclaredCost())
				s.ack(got)
			} else if s.now = s.q.Due(s.now); rapid.IntRange(0, 20).Draw(t, "restart") == 0 {
				s.restart()
			}
		}
		var total int64
		for first := range times {
			var inPeriod int64
			for i := first; i < len(times) && times[i].Sub(times[first]) <= time.Minute; i++ {
				inPeriod += costs[i]
			}
			if total += costs[first]; inPeriod > amount+burst+largest {
				t.Fatalf("jobs declared %d in one period, with a burst of %d and jobs of up to %d", inPeriod, burst, largest)
			}
		}
		if least := burst + periods*amount*95/100; total < least {
			t.Fatalf("jobs declared %d in all, want at least %d", total, least)
		}
	})
}

func TestABudgetStartsWithItsBurst(t *testing.T) {
	for _, ofQueue := range []bool{true, false} {
		for burst, want := range map[int64]int{0: 10, 100: 1, 101: 2, 2500: 25} {
			s := newStream(t, withBudget(ofQueue, config.CostRate{Cost: 1000, Per: time.Hour}, burst))
			for range 40 {
				s.publishCosting(1, "p0.a", 100)
			}
			if got := len(s.next(40)); got != want {
				t.Errorf("budget of the queue %v, burst %d: %d jobs started, want %d", ofQueue, burst, got, want)
			}
		}
	}
}

func TestLoweringOnlyTheBurstLeavesADebtOfOnePeriodAtMost(t *testing.T) {
	rate := config.CostRate{Cost: 100, Per: time.Minute}
	for _, ofQueue := range []bool{true, false} {
		s := newStream(t, withBudget(ofQueue, rate, 5000))
		for range 51 {
			s.publishCosting(1, "p0.a", 100)
		}
		s.ack(s.next(50))
		lowered := withBudget(ofQueue, rate, 100)
		lowered.AckWait = s.q.def.AckWait
		s.q.Reload(s.now, lowered)
		s.q.Chores(s.now)
		if s.now = s.now.Add(59 * time.Second); len(s.next(1)) != 0 {
			t.Errorf("budget of the queue %v: the debt was forgiven", ofQueue)
		}
		if s.now = s.now.Add(2 * time.Second); len(s.next(1)) != 1 {
			t.Errorf("budget of the queue %v: the debt lasts longer than a period", ofQueue)
		}
	}
}

func TestASpentBudgetNamesItsBurst(t *testing.T) {
	for _, ofQueue := range []bool{true, false} {
		for burst, want := range map[int64]string{0: "budget of 1,000 per hour is spent", 200: "budget of 1,000 per hour, with a cost_burst of 200, is spent"} {
			s := newStream(t, withBudget(ofQueue, config.CostRate{Cost: 1000, Per: time.Hour}, burst))
			for range 20 {
				s.publishCosting(1, "p0.a", 100)
			}
			s.next(20)
			if held := s.q.Numbers(s.now, 1).Held; len(held) != 1 || !strings.Contains(held[0].Says, want) {
				t.Errorf("budget of the queue %v: got %+v, want %q", ofQueue, held, want)
			}
		}
	}
}

// startedWithin runs jobs of one cost for as long as the budget allows during d, and returns how many have started.
func startedWithin(s *stream, d time.Duration, cost int64) (started int) {
	for end := s.now.Add(d); s.now.Before(end); {
		if s.q.Pulse(s.now).Waiting == 0 {
			s.publishCosting(1, "p0.a", cost)
		}
		if got := s.next(1); len(got) == 1 {
			started++
			s.ack(got)
		} else {
			s.now = s.now.Add(100 * time.Millisecond)
		}
	}
	return started
}

func TestAQueuesBudgetForAMinuteHoldsOneSecondsRefill(t *testing.T) {
	perMinute := config.CostRate{Cost: 6000, Per: time.Minute}
	for name, c := range map[string]struct {
		def               config.Queue
		cost              int64
		atOnce, inAMinute int
	}{
		"a queue's minute":         {withBudget(true, perMinute, 0), 100, 1, 61},
		"a job above the burst":    {withBudget(true, perMinute, 0), 2000, 1, 4},
		"less than one per second": {withBudget(true, config.CostRate{Cost: 6, Per: time.Minute}, 0), 1, 1, 6},
		"a written burst":          {withBudget(true, perMinute, 6000), 100, 60, 120},
		"a plan":                   {withBudget(false, perMinute, 0), 100, 60, 120},
		"an hour":                  {withBudget(true, config.CostRate{Cost: 6000, Per: time.Hour}, 0), 100, 60, 61},
		"a second":                 {withBudget(true, config.CostRate{Cost: 200, Per: time.Second}, 0), 100, 2, 122},
	} {
		s := newStream(t, c.def)
		s.now = s.now.Add(time.Hour)
		atOnce := startedWithin(s, time.Millisecond, c.cost)
		if all := atOnce + startedWithin(s, time.Minute-100*time.Millisecond, c.cost); atOnce != c.atOnce || all != c.inAMinute {
			t.Errorf("%s: %d jobs started at once and %d in a minute, want %d and %d", name, atOnce, all, c.atOnce, c.inAMinute)
		}
	}
}

func TestGenerousEstimatesUseAPacedBudgetAndKeepItsBound(t *testing.T) {
	const amount, declared, minutes = 100_000, 8000, 6
	for _, runs := range []time.Duration{2 * time.Second, 10 * time.Second} {
		s := newStream(t, withBudget(true, config.CostRate{Cost: amount, Per: time.Minute}, 0))
		actual := int64(1000)
		var jobs []Taken
		var starts []time.Time
		for ended, end := 0, s.now.Add(minutes*time.Minute); s.now.Before(end); {
			if s.q.Pulse(s.now).Waiting == 0 {
				s.publishCosting(1, "p0.a", declared)
			}
			if ended < len(jobs) && s.now.Sub(starts[ended]) >= runs {
				s.settleWith(jobs[ended], Settlement{Result: Ack, Cost: &actual})
				ended++
			} else if got := s.next(1); len(got) == 1 {
				jobs, starts = append(jobs, got[0]), append(starts, s.now)
			} else {
				s.now = s.now.Add(100 * time.Millisecond)
			}
		}
		// The estimates of the running jobs count towards the bound, so longer jobs get less of the budget.
		if least := minutes * amount / actual * 60 / (60 + 7*int64(runs.Seconds())) * 8 / 10; int64(len(starts)) < least {
			t.Errorf("jobs of %v: %d have started, want at least %d", runs, len(starts), least)
		}
		for most, i := (amount+amount/60)/int(actual)+1, 0; i+most < len(starts); i++ {
			if span := starts[i+most].Sub(starts[i]); span < time.Minute {
				t.Fatalf("jobs of %v: %d have started within %v", runs, most+1, span)
			}
		}
	}
}

// A leader of 1.4.0 lets the budget hold a whole minute, and records no burst.
func TestABudgetKeepsItsBalanceAfterALeaderOfThePreviousRelease(t *testing.T) {
	rate := config.CostRate{Cost: 6000, Per: time.Minute}
	previous, current := budget{CostRate: rate}, budgetOfQueue(&config.Limits{CostRate: rate})
	const now = journal.Instant(time.Hour)
	for spent, want := range map[int64]int64{1: 100, 5900: 100, 5950: 50, 6000: 0, 6500: -500} {
		var a journal.Account
		previous.spend(&a, now, spent)
		if got := current.remaining(a, now); got != want {
			t.Errorf("after spending %d, the balance is %d, want %d", spent, got, want)
		}
	}
}
