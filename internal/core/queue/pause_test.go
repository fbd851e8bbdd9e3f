package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// end settles a running job. A settlement without a result is a snooze.
func (s *stream) end(job Taken, how Settlement) {
	s.t.Helper()
	if how.Result == "" {
		how.Result = Snooze
	}
	how.Seq, how.Delivery = job.Seq, s.q.state.Out[job.Seq].Token()
	if got := s.q.Settle(s.now, &how); got != OK {
		s.t.Fatalf("%+v: %s", how, got)
	}
}

// resume takes the next job, which must be the given one.
func (s *stream) resume(job Taken) Taken {
	s.t.Helper()
	got := s.next(1)
	if len(got) == 0 || got[0].Seq != job.Seq {
		s.t.Fatalf("job %d did not resume: got %v", job.Seq, lines(got))
	}
	return got[0]
}

func TestOnlyASleepingJobCanExpireOrBeEvictedOrReplaced(t *testing.T) {
	evict := func(sameLine bool) func(*stream) {
		return func(s *stream) {
			victims, _ := s.q.Evictable(s.now, Newcomer{Line: "p0.a", Messages: 1, SameLine: sameLine})
			for _, m := range victims {
				s.q.Remove(m, journal.Evicted)
			}
		}
	}
	for name, harm := range map[string]func(*stream){
		"expiry":                     func(s *stream) { s.now = s.now.Add(2 * time.Second) },
		"eviction":                   evict(false),
		"eviction within the tenant": evict(true),
		"replacement": func(s *stream) {
			s.q.IDs(s.now).Published(&Replacement{ID: "a:x", Turn: 1, Seq: 1, Line: "p0.a", Since: s.now})
			s.publish("p0.a")
			s.q.IDs(s.now).Published(&Replacement{ID: "a:x", Turn: 2, Seq: 2, Line: "p0.a", Since: s.now})
		},
	} {
		for _, pause := range []journal.Pause{journal.Sleeping, journal.GaveWay, journal.Stopped, journal.ForBudget, journal.ForSignal} {
			t.Run(name+"/"+string(pause.Reason()), func(t *testing.T) {
				s := newStream(t, fair(1))
				s.publish("p0.a")
				s.messages[0].Expires = s.now.Add(time.Second)
				job := s.next(1)[0]
				s.end(job, Settlement{Pause: pause})
				s.restart()
				s.fill()
				harm(s)
				if pause == journal.Sleeping || pause == journal.ForSignal {
					if s.next(1); !s.q.state.Finished.Has(job.Seq) {
						t.Error("the sleeping job has not ended")
					}
					return
				}
				for _, how := range []Settlement{{Result: Unused}, {NoWork: true}, {Pause: pause}, {Result: Ack}} {
					if job = s.resume(job); !job.Expires.IsZero() || job.Attempt != 1 {
						t.Errorf("it resumed in attempt %d, and expires at %v", job.Attempt, job.Expires)
					}
					s.end(job, how)
				}
			})
		}
	}
}

func TestWhichLimitsHoldAPausedJob(t *testing.T) {
	rate, budget := config.Rate{Starts: 1, Per: time.Hour}, config.CostRate{Cost: 100, Per: 24 * time.Hour}
	for name, c := range map[string]struct {
		limits       config.Limits
		plan         config.Plan
		sleeperWaits bool
	}{
		"the tenant's budget": {plan: config.Plan{CostRate: budget}},
		"the queue's budget":  {limits: config.Limits{CostRate: budget}},
		"the tenant's rate":   {plan: config.Plan{Rate: rate, CostRate: budget}, sleeperWaits: true},
		"the queue's rate":    {limits: config.Limits{Rate: rate, CostRate: budget}, sleeperWaits: true},
	} {
		t.Run(name, func(t *testing.T) {
			def := fair(1)
			def.Limits, def.Plans = c.limits, map[string]config.Plan{"default": c.plan}
			s := newStream(t, def)
			s.publishCosting(2, "p0.a", 150)
			job := s.next(1)[0]
			s.end(job, Settlement{Pause: journal.Stopped})
			s.restart()
			if held := s.q.HeldBackFor(s.now, job.Seq, job.Line); held != nil {
				t.Errorf("the job is held back: %s", held.Says)
			}
			s.end(s.resume(job), Settlement{Pause: journal.Sleeping})
			if c.sleeperWaits {
				if len(s.next(1)) != 0 {
					t.Fatal("a job that has slept ignores the rate")
				}
				s.now = s.q.Due(s.now)
			}
			if s.resume(job); len(s.next(1)) != 0 || s.now.Sub(start) > time.Hour+time.Second {
				t.Errorf("after %v: the job was late, or the next one has started too", s.now.Sub(start))
			}
		})
	}
}

func TestJobsThatSleepAfterAStepKeepTheirCharge(t *testing.T) {
	for _, ofQueue := range []bool{true, false} {
		for noWork, want := range map[bool]int{false: 2, true: 50} {
			s := newStream(t, withBudget(ofQueue, config.CostRate{Cost: 10_000, Per: time.Hour}, 1000))
			s.publishCosting(50, "p0.a", 1000)
			started := 0
			for range 100 {
				for _, job := range s.next(1) {
					s.end(job, Settlement{Pause: journal.Sleeping, Delay: time.Hour, NoWork: noWork})
					started++
				}
				s.now = s.now.Add(50 * time.Millisecond)
			}
			if started != want {
				t.Errorf("budget of the queue %v, no work %v: %d jobs started in 5 s, want %d", ofQueue, noWork, started, want)
			}
		}
	}
}

func TestAnAttemptPaysTheSameHoweverOftenItPauses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const declared = 1000
		budget := config.CostRate{Cost: 1_000_000, Per: time.Hour}
		def := withBudget(false, budget, 0)
		def.Limits.CostRate = budget
		s := newStream(t, def)
		s.publishCosting(1, "p0.a", declared)
		job, reports := Taken{Message: s.messages[0]}, rapid.SampledFrom([]string{"never", "each run", "at the end"}).Draw(t, "reports")
		var want int64
		for _, last := range []Result{Nack, Snooze, Ack} {
			runs := rapid.SliceOfN(rapid.SampledFrom([]Settlement{
				{Pause: journal.GaveWay}, {Pause: journal.Stopped}, {Pause: journal.Sleeping}, {Pause: journal.Sleeping, NoWork: true}, {Result: Unused},
			}), 0, 5).Draw(t, "runs")
			for _, how := range append(runs, Settlement{Result: last}) {
				if reports == "each run" && how.Result != Unused || reports == "at the end" && how.Result == last {
					how.Cost = new(rapid.Int64Range(0, 2*declared).Draw(t, "cost"))
					want += *how.Cost
				}
				if s.resume(job); rapid.Bool().Draw(t, "a new leader") {
					s.restart()
				}
				s.end(job, how)
			}
			if reports == "never" {
				want += declared
			}
		}
		if l := s.q.state.Ledger; l.Queue.Spent != want || l.Tenants["a"].Spent != want {
			t.Fatalf("the queue has paid %d and the tenant %d, want %d", l.Queue.Spent, l.Tenants["a"].Spent, want)
		}
	})
}

func TestRefundsOfEarlierPeriodsDoNotLiftTheBoundOfCostBurst(t *testing.T) {
	for _, ofQueue := range []bool{true, false} {
		s := newStream(t, withBudget(ofQueue, config.CostRate{Cost: 1000, Per: time.Minute}, 100))
		s.publishCosting(200, "p0.a", 100)
		var long []Taken
		for ; len(long) < 40; s.now = s.now.Add(time.Second) {
			long = append(long, s.next(1)...)
		}
		s.now = s.now.Add(2 * time.Minute)
		declared := 0
		for second := range 60 {
			if second < len(long) {
				s.end(long[second], Settlement{Result: Ack, Cost: new(int64)})
			}
			s.restart()
			declared += 100 * len(s.next(10))
			s.now = s.now.Add(time.Second)
		}
		if declared < 1000 || declared > 1200 {
			t.Errorf("budget of the queue %v: new jobs declared %d in one period, want 1,000 to 1,200", ofQueue, declared)
		}
	}
}

func TestGenerousEstimatesStillReachTheRateUnderCostBurst(t *testing.T) {
	s := newStream(t, withBudget(true, config.CostRate{Cost: 1000, Per: time.Minute}, 100))
	s.publishCosting(500, "p0.a", 50)
	used := 0
	for range 300 {
		running := s.next(10)
		s.now = s.now.Add(time.Second)
		for _, job := range running {
			s.end(job, Settlement{Result: Ack, Cost: new(int64(20))})
			used += 20
		}
	}
	if used < 4750 {
		t.Errorf("jobs used %d in five periods, want at least 95 %% of 5,000", used)
	}
}

func TestTheMeanTimeOfAJobCoversAllItsRuns(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(30, "p0.a")...)
	for run := range 25 * 4 {
		job, how := s.next(1)[0], Settlement{Pause: journal.GaveWay}
		if s.now = s.now.Add(time.Second); run%4 == 3 {
			how = Settlement{Result: Ack}
		}
		s.end(job, how)
	}
	job := api.Job{Seq: 30, Key: "a", Ahead: new(4)}
	if s.q.Forecast(s.now, &job); job.ExpectedAt.Sub(s.now) < 15*time.Second || job.ExpectedAt.Sub(s.now) > 21*time.Second {
		t.Errorf("behind four jobs of 4 s, the job should start in %v", job.ExpectedAt.Sub(s.now))
	}
}

func TestProgressLastsUntilTheAttemptEnds(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	for _, c := range []struct {
		how  Settlement
		want string
	}{
		{Settlement{Pause: journal.Sleeping, Progress: "1"}, "1"},
		{Settlement{Pause: journal.GaveWay}, "1"},
		{Settlement{Result: Unused}, "1"},
		{Settlement{Progress: "2"}, ""},
		{Settlement{Pause: journal.Stopped, Progress: "3"}, "3"},
		{Settlement{Result: Ack}, ""},
	} {
		s.end(s.next(1)[0], c.how)
		if s.restart(); s.q.state.Progress[1] != c.want {
			t.Errorf("after %+v: the progress is %q, want %q", c.how, s.q.state.Progress[1], c.want)
		}
	}
}

func TestOneTenantGetsHalfOfTheRoomForLargeProgress(t *testing.T) {
	s := newStream(t, fair(1))
	sleep := func(line, progress string) string {
		s.publish(line)
		s.end(s.next(1)[0], Settlement{Pause: journal.Sleeping, Delay: time.Hour, Progress: api.JSON(progress)})
		return s.q.state.Progress[s.last]
	}
	large := fmt.Sprintf("%q", strings.Repeat("x", journal.SmallProgress))
	for range maxLargeProgress/2 + 10 {
		sleep("p0.busy", large)
	}
	if s.restart(); s.q.state.LargeProgress() != maxLargeProgress/2 || sleep("p0.busy", "1") != "1" || sleep("p0.quiet", large) != large {
		t.Errorf("%d of %d kept values are large", s.q.state.LargeProgress(), len(s.q.state.Progress))
	}
}

func TestAJobGivesWayToAPausedOneWhileTheBudgetIsSpent(t *testing.T) {
	for _, line := range []string{"p0.other", "p1.other"} {
		s, running := givingWay(t, func(def *config.Queue) { def.Limits.CostRate = config.CostRate{Cost: 100, Per: time.Hour} })
		s.publishCosting(3, line, 200)
		sleeper := s.next(1)[0]
		s.end(sleeper, Settlement{Pause: journal.Sleeping})
		yes := s.askAll(running)
		if len(yes) != 1 {
			t.Fatalf("%s: %d jobs give way, want 1", line, len(yes))
		}
		s.end(yes[0], Settlement{Pause: journal.GaveWay})
		s.resume(sleeper)
	}
}

func TestASignalWakesAJobWhosePauseAnOlderLeaderHasDropped(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	s.settle(s.next(1)[0], Snooze, time.Hour)
	if s.q.Signal(s.now, 1, s.now.Add(2*time.Hour)); len(s.next(1)) > 0 {
		t.Fatal("the signal has ended a snooze that has nothing to do with its wait")
	}
	if s.q.Signal(s.now, 1, s.now.Add(time.Hour-time.Second)); len(s.next(1)) == 0 {
		t.Error("the job still waits")
	}
}

func TestASignalWakesNeitherASleepNorABackoffThatEndsAtItsDeadline(t *testing.T) {
	for _, how := range []Settlement{{Pause: journal.Sleeping}, {Result: Nack}} {
		s := newStream(t, retrying(1, 9))
		s.publish("p0.a")
		how.Delay = time.Hour
		s.end(s.next(1)[0], how)
		s.q.Signal(s.now, 1, s.now.Add(time.Hour))
		s.wantStarts(s.next(1))
	}
}
