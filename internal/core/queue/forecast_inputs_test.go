package queue

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/estimate"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAForecastStatesLimitsInJobs(t *testing.T) {
	s := newStream(t, twoPlans())
	s.publish("p0.a")
	s.next(1)
	f := &forecast{Queue: s.q, meanSeconds: 3, meanCost: 7} // with the job that has just started, the mean time is 2 s
	expect.Equal(t, "the rate, the budget and the slots", f.limitsOf(s.q.tenants["a"])[1:], []estimate.Limit{
		{Burst: 4, PerSecond: 1}, {Burst: 15, PerSecond: float64(100) / 60 / 7}, {Burst: 2, PerSecond: 1.5},
	})
}

func TestAForecastAddsUpTheSmallTenantsWhetherOrNotTheyArePooled(t *testing.T) {
	for _, threshold := range []int{0, defaultPoolThreshold} {
		def := byCost()
		def.Plans = map[string]config.Plan{"default": {Weight: 2000}}
		s := newStream(t, def)
		s.publish(repeat(3, "p0.own")...)
		s.q.pooled.threshold = threshold
		for i := range 100 {
			s.publish(fmt.Sprint("p0.t", i))
		}
		s.q.recount()
		f := &forecast{Queue: s.q, own: s.q.shares[shareKey{0, "own"}], seq: 3, ahead: 2, meanCost: 5}
		turns := 0.0
		for _, group := range f.groupsOf(0) {
			if group.Waiting > 0 {
				turns += group.Turns
			}
		}
		expect.Near(t, "the turns of 100 equal tenants during two jobs", turns, 200)

		rest := remainder{}
		for range 30 * 8 {
			rest.arrivals.add(s.q.at, fairshare.One)
		}
		expect.Near(t, "the arrivals that get a turn, of 8 a second with half the weight", f.groupsOfRest(0, rest)[1].Arrivals, 4)
	}
}

func TestAForecastLeavesOutJobsWhoseLockIsTaken(t *testing.T) {
	s := newStream(t, fair(1))
	s.locked(3, "p0.a", "taken", 1)
	s.next(3)
	s.publish("p0.a")
	expect.Equal(t, "the place behind two blocked jobs", *s.forecastOf(s.newest()).Place, 0)
	for _, lock := range []string{"taken", "free", "", "taken"} {
		s.locked(1, "p0.b", lock, 1)
	}
	s.pauseKinds("another kind")
	s.fill()
	expect.Near(t, "the jobs that could start", s.q.unlockedFraction(s.q.shares[shareKey{0, "b"}]), 0.5)
	s.q.recount()
	expect.Equal(t, "their number", s.q.unlockedRunnable(s.q.shares[shareKey{0, "b"}]), 2)
}

func TestOnlyAJobThatCanStartHasAPlace(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		def := fair(2)
		def.OrderedKeys = ordered
		s := newStream(t, def)
		s.inherit(1, "p0.a", suspected)
		s.publish("p0.a", "p0.b")
		hasPlace := func(key string, level int) bool {
			job := &api.Job{Seq: s.last, Key: key, Priority: level, Ahead: new(0)}
			s.q.Forecast(s.now, job)
			return job.Place != nil
		}
		expect.Equal(t, "an ordinary job", hasPlace("b", 0), true)
		expect.Equal(t, "a job behind a suspect", hasPlace("a", 0), !ordered)
		expect.Equal(t, "a job that has just ended", hasPlace("b", 1) || hasPlace("gone", 0), false)
	}
}

func TestFailedJobsCountAsEvidenceForAForecast(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(minEndedJobs+1, "p0.a")...)
	for i, job := range s.next(minEndedJobs) {
		expect.Equal(t, fmt.Sprint("a start is predicted after ", i), !s.forecastOf(s.newest()).ExpectedAt.IsZero(), false)
		s.end(job, Settlement{Result: Reject})
	}
	expect.Equal(t, "a start is predicted", !s.forecastOf(s.newest()).ExpectedAt.IsZero(), true)
}

func TestWithoutTenantsTheLastJobFollowsAllOthers(t *testing.T) {
	s := newStream(t, config.Queue{})
	s.publish("p0.a", "p0.b", "p1.c", "p0.a")
	f := &forecast{Queue: s.q, own: s.q.shares[shareKey{}], seq: 4, ahead: 1}
	s.q.recount()
	expect.Near(t, "the part of the other jobs that is older", f.olderFraction(), 1)
}
