package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

const giveWayAfter = 10 * time.Second

// givingWay returns a queue of three levels in which eight jobs of tenant "long" have run in level 1 for long enough to
// give way.
func givingWay(t *testing.T, change func(*config.Queue)) (*stream, []Taken) {
	t.Helper()
	def := fair(3)
	def.Steps = &config.Steps{GiveWay: giveWayAfter}
	if change != nil {
		change(&def)
	}
	s := newStream(t, def)
	s.now = s.now.Add(time.Hour)
	s.publish(repeat(20, "p1.long")...)
	running := s.next(8)
	s.now = s.now.Add(giveWayAfter)
	return s, running
}

// askAll asks for each job whether it should give way, and returns those that should.
func (s *stream) askAll(running []Taken) (yes []Taken) {
	s.fill()
	for _, job := range running {
		if s.q.GiveWay(s.now, job.Seq) {
			yes = append(yes, job)
		}
	}
	return yes
}

func TestHowManyJobsGiveWay(t *testing.T) {
	weights := func(long, quiet config.Weight) func(*config.Queue) {
		return func(def *config.Queue) {
			def.FairShare.Weights = map[string]config.Weight{"long": long, "quiet": quiet}
		}
	}
	plan := func(key string, p config.Plan) func(*config.Queue) {
		return func(def *config.Queue) {
			def.Plans, def.Tenants = map[string]config.Plan{"limited": p}, map[string]string{key: "limited"}
		}
	}
	limits := func(l config.Limits) func(*config.Queue) { return func(def *config.Queue) { def.Limits = l } }
	hourly := func(n int) config.Rate { return config.Rate{Starts: n, Per: time.Hour} }
	urgent := []string{"p0.other"}
	for name, c := range map[string]struct {
		change  func(*config.Queue)
		waiting []string
		want    int
	}{
		"only the tenant's own jobs wait":      {nil, nil, 0},
		"a lower level waits":                  {nil, repeat(5, "p2.other"), 0},
		"one slot for each urgent job":         {nil, repeat(3, "p0.other"), 3},
		"the tenant's own urgent job":          {nil, []string{"p0.long"}, 1},
		"one slot for a quiet tenant's job":    {nil, []string{"p1.quiet"}, 1},
		"half of the slots for an equal":       {nil, repeat(20, "p1.quiet"), 4},
		"two equals, and no slot goes twice":   {nil, append(repeat(20, "p1.b"), repeat(20, "p1.c")...), 5},
		"six slots for three times the weight": {weights(1000, 3000), repeat(20, "p1.quiet"), 6},
		"two slots for a third of the weight":  {weights(3000, 1000), repeat(20, "p1.quiet"), 2},
		"the last slot stays with its tenant":  {weights(1, 1_000_000), repeat(20, "p1.quiet"), 7},
		"no more than the waiting plan allows": {plan("other", config.Plan{InFlight: 2}), repeat(5, "p0.other"), 2},
		"without fair share, only for a level": {func(def *config.Queue) { def.FairShare.Enabled = false }, []string{"p1.quiet", "p0.x"}, 1},
		"without the setting":                  {func(def *config.Queue) { def.Steps.GiveWay = 0 }, urgent, 0},
		"before the time":                      {func(def *config.Queue) { def.Steps.GiveWay++ }, urgent, 0},
		"with a single active consumer":        {func(def *config.Queue) { def.SingleActiveConsumer = true }, urgent, 0},
		"the tenant's rate is used up":         {plan("long", config.Plan{Rate: hourly(1), Burst: 8}), urgent, 1},
		"the tenant's rate has a start left":   {plan("long", config.Plan{Rate: hourly(1), Burst: 9}), urgent, 1},
		"the tenant's budget is spent":         {plan("long", config.Plan{CostRate: config.CostRate{Cost: 8, Per: time.Hour}}), urgent, 1},
		"the queue's budget is spent":          {limits(config.Limits{CostRate: config.CostRate{Cost: 8, Per: time.Hour}}), urgent, 0},
		"the queue's rate has one start left":  {limits(config.Limits{Rate: hourly(1), Burst: 9}), urgent, 1},
		"the queue's ceiling has room":         {limits(config.Limits{Rate: config.Rate{Starts: 100, Per: time.Second}}), urgent, 1},
		"the queue's rate has two starts left": {limits(config.Limits{Rate: hourly(1), Burst: 10}), urgent, 1},
		"the queue is at its in_flight":        {limits(config.Limits{InFlight: 8}), urgent, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, running := givingWay(t, c.change)
			s.publish(c.waiting...)
			if got := len(s.askAll(running)); got != c.want {
				t.Errorf("%d jobs give way, want %d", got, c.want)
			}
		})
	}
}

func TestNoJobGivesWayDuringAPause(t *testing.T) {
	for name, set := range map[string]api.QueueControls{
		"of the queue":          {Paused: &api.Said{}},
		"of the waiting tenant": {PausedKeys: []api.PausedKey{{Key: "other"}}},
		"of the running tenant": {PausedKeys: []api.PausedKey{{Key: "long"}}},
	} {
		s, running := givingWay(t, nil)
		s.q.Control(set)
		s.publish("p0.other", "p1.other")
		if got := len(s.askAll(running)); got != 0 {
			t.Errorf("pause %s: %d jobs give way", name, got)
		}
	}
}

func TestNoJobGivesWayIfItsSlotWouldBecomeHeadroom(t *testing.T) {
	s, running := givingWay(t, func(def *config.Queue) { def.Limits.InFlight, def.Limits.Headroom = 10, 2 })
	s.publish("p0.urgent")
	urgent := s.next(1)
	s.publish("p1.quiet")
	if got := len(s.askAll(running)); got != 0 {
		t.Errorf("%d jobs give way while an urgent job uses headroom", got)
	}
	if s.ack(urgent); len(s.askAll(running)) != 1 {
		t.Error("no job gives way afterwards")
	}
}

func TestAWaitingJobIsPromisedASlotOnceASecond(t *testing.T) {
	s, running := givingWay(t, nil)
	s.publish("p0.urgent")
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 1}, {time.Second - 1, 0}, {1, 1}, {0, 0}} {
		if s.now = s.now.Add(c.after); len(s.askAll(running)) != c.want {
			t.Errorf("after %v more: want %d jobs to give way", c.after, c.want)
		}
	}
}

func TestTheSlotGoesToTheWaitingJobAndTheLongJobIsNextInItsLine(t *testing.T) {
	for _, line := range []string{"p0.other", "p1.other"} {
		s, running := givingWay(t, nil)
		for range 2 { // the second job gets a slot within the same second
			s.publish(line)
			yes := s.askAll(running)
			if len(yes) != 1 {
				t.Fatalf("%d jobs give way for %s", len(yes), line)
			}
			s.settle(yes[0], Snooze, 0)
			waiting := s.next(1)
			s.ack(waiting)
			resumed := s.next(1)[0]
			if waiting[0].Line != line || resumed.Seq != yes[0].Seq || resumed.Attempt != 1 {
				t.Fatalf("%s started, and then job %d in attempt %d; job %d gave way", waiting[0].Line, resumed.Seq, resumed.Attempt, yes[0].Seq)
			}
			running = running[1:]
		}
	}
}

// Every pause must move a slot, although the long jobs' tenant may have the next turn.
func TestTenantsDoNotPassASlotBackAndForth(t *testing.T) {
	for _, by := range []string{config.ShareByTurns, config.ShareByTime, config.ShareByCost} {
		s, running := givingWay(t, func(def *config.Queue) { def.FairShare.By = by })
		s.ack(running[7:]) // seven slots cannot be shared equally
		running = running[:7]
		s.publishCosting(20, "p1.quiet", 100)
		var pauses []string
		for range 20 {
			for i, job := range running {
				if len(s.askAll(running[i:i+1])) == 1 {
					s.q.Settle(s.now, &Settlement{Seq: job.Seq, Delivery: s.q.state.Out[job.Seq].Token(), Result: Snooze, Cost: new(int64)})
					running[i], pauses = s.next(1)[0], append(pauses, job.Key)
				}
			}
			s.now = s.now.Add(giveWayAfter)
		}
		if got, quiet := strings.Join(pauses, " "), s.q.tenants["quiet"].inFlight(); got != "long long long" || quiet != 3 {
			t.Errorf("by %q: the quiet tenant has %d slots, after these tenants gave way: %.100s", by, quiet, got)
		}
	}
}

func TestNoJobGivesWayToOneWhoseLockIsTaken(t *testing.T) {
	for _, line := range []string{"p0.other", "p1.other"} {
		s, running := givingWay(t, nil)
		s.publishWithLock("p0.holder", "file")
		s.next(1)
		s.publish("p0.free") // it has the next turn, so the queue does not try to start the locked jobs
		for range 3 {
			s.publishWithLock(line, "file")
		}
		if got := len(s.askAll(running)); got != 1 {
			t.Errorf("%s: %d jobs give way, want one for the job without a lock", line, got)
		}
	}
}

func TestAJobGivesWayAndResumesAlthoughTheWaitingJobUsesUpItsLimit(t *testing.T) {
	budget := config.CostRate{Cost: 100, Per: time.Hour}
	for name, c := range map[string]struct {
		limits config.Limits
		plan   config.Plan
		line   string
		cost   int64
	}{
		"the queue's budget":         {limits: config.Limits{CostRate: budget}, line: "p0.other", cost: 200},
		"the queue's budget is left": {limits: config.Limits{CostRate: budget}, line: "p0.other", cost: 50},
		"the tenant's budget":        {plan: config.Plan{CostRate: budget}, line: "p0.long", cost: 200},
		"another tenant's budget":    {plan: config.Plan{CostRate: budget}, line: "p0.other", cost: 200},
		"the tenant's rate":          {plan: config.Plan{Rate: config.Rate{Starts: 1, Per: time.Hour}, Burst: 9}, line: "p0.long", cost: 1},
	} {
		s, running := givingWay(t, func(def *config.Queue) { def.Limits, def.Plans = c.limits, map[string]config.Plan{"default": c.plan} })
		s.publishCosting(1, c.line, c.cost)
		yes := s.askAll(running)
		if len(yes) != 1 {
			t.Fatalf("%s: %d jobs give way, want 1", name, len(yes))
		}
		s.end(yes[0], Settlement{Cost: new(int64)}) // as a client of 0.6.0 does
		s.ack(s.next(1))
		s.resume(yes[0])
	}
}

func TestAPromisedSlotBelongsToOneShareForOneSecond(t *testing.T) {
	s, running := givingWay(t, nil)
	s.publish("p1.first", "p1.second", "p2.first", "p0._")
	expect.Equal(t, "the jobs that give way", len(s.askAll(running[:2])), 2)
	promised := s.q.shares[shareKey{1, "first"}]
	for _, other := range []shareKey{{2, "first"}, {1, "second"}} {
		s.q.completeHandover(s.q.shares[other])
	}
	for level, want := range []*share{nil, promised, nil} {
		expect.Equal(t, fmt.Sprint("level ", level, " has the right promise"), s.q.promisedShare(level) == want, true)
	}
	s.pass(handoverTime)
	expect.Equal(t, "the promise has ended", s.q.promisedShare(1) == nil, true)
}

func TestTheTenantWithTheFewestSlotsByWeightHasTheGreatestNeed(t *testing.T) {
	s, _ := givingWay(t, func(def *config.Queue) { def.FairShare.Weights = map[string]config.Weight{"weighty": 2000} })
	s.publish("p1.served")
	s.next(1)
	s.publish("p1.light", "p1.weighty")
	s.q.recount()
	var keys []string
	for _, share := range s.q.totals.levels[1].byNeed.top(9) {
		keys = append(keys, share.key)
	}
	expect.Equal(t, "the tenants", keys, []string{"weighty", "light", "long"})
}

func TestASlotThatWasGivenUpIsCountedOnce(t *testing.T) {
	s, running := givingWay(t, nil)
	s.publish(repeat(9, "p1.other")...)
	for _, job := range running {
		if len(s.askAll([]Taken{job})) > 0 {
			s.end(job, Settlement{Pause: journal.GaveWay})
		}
	}
	expect.Equal(t, "the slots that are kept, of eight", s.q.jobs.InFlight(), 4)
}

func TestAnOlderClientThatGivesWayKeepsItsDeclaredCostUnlessItReportsOne(t *testing.T) {
	for reported, want := range map[int64]journal.Payment{0: journal.PaidDeclared, 5: journal.PaidReported} {
		s, running := givingWay(t, nil)
		s.publish("p0.urgent")
		s.end(s.askAll(running)[0], Settlement{Cost: &reported})
		expect.Equal(t, "the payment", s.q.state.Back[1].Past.Payment, want)
	}
}

func TestNoJobGivesWayToOneThatNeedsAnEmptyWorker(t *testing.T) {
	for _, line := range []string{"p0.other", "p1.other"} {
		s, running := givingWay(t, nil)
		s.inherit(1, line, mustRunAlone)
		s.nextAtABusyWorker(2) // a new leader learns at a tenant's first turn that it has no other job
		expect.Equal(t, "the jobs that give way to "+line, len(s.askAll(running)), 0)
	}
}
