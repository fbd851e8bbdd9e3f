package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAMeterDoesNotDependOnHowOftenItIsRead(t *testing.T) {
	now := journal.InstantOf(start)
	often, seldom := newMeter(now, ""), newMeter(now, "")
	often.running, seldom.running = 3, 3
	for range 100 {
		now = now.Add(time.Second)
		often.update(now)
	}
	expect.Near(t, "the recent worker time", seldom.read(now).RecentSeconds, often.RecentSeconds)
}

func TestTheMeansOfJobsCountAJobWithPausesOnce(t *testing.T) {
	s := newStream(t, fair(1))
	s.publishCosting(1, "p0.a", 9)
	for _, how := range []Settlement{{Pause: journal.GaveWay}, {Result: Ack}} {
		job := s.next(1)[0]
		s.pass(2 * time.Second)
		s.end(job, how)
	}
	f := newForecast(s.q, new(share), &api.Job{Ahead: new(0)})
	expect.Near(t, "the mean time", f.meanSeconds, 4)
	expect.Near(t, "the mean cost, blended with 1", f.meanCost, 5)
}

func TestOnlyAnAckShowsThatWorkersSucceed(t *testing.T) {
	for _, result := range []Result{Ack, Nack} {
		s := newStream(t, fair(1))
		s.pass(successLife)
		s.publish("p0.a")
		s.settle(s.next(1)[0], result, 0)
		expect.Equal(t, "success after "+string(result), s.q.OutcomesOf(s.now, "a", "").Succeeding, result == Ack)
	}
}

func TestArrivalsFindASteadyRate(t *testing.T) {
	c := newClock(start)
	var level, part arrivals
	for range 3600 {
		level.add(c.at, 3*fairshare.One)
		level.add(c.at, 0)
		level.add(c.at, fairshare.One)
		part.add(c.at, fairshare.One)
		c.at = c.at.Add(time.Second)
	}
	level.subtract(c.at, part)
	jobs, newcomers := level.rates(&c, 0)
	expect.Near(t, "the jobs in a second", jobs, 2)
	expect.Near(t, "the weight of the newcomers in a second", newcomers, 3)
	if beside, _ := level.rates(&c, 100); beside >= jobs {
		t.Errorf("jobs that still wait raise the rate to %v", beside)
	}
}

func TestOnlyATenantWithoutJobsArrivesAsANewcomer(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a", "p0.a")
	expect.Equal(t, "the newcomers", s.q.totals.levels[0].arrivals.newcomers, 1)
	s.next(3)
	s.publish("p0.a")
	expect.Equal(t, "the newcomers while jobs run", s.q.totals.levels[0].arrivals.newcomers, 1)
}

func TestBusyTenantsDoNotCountAgainstTheIdleMeters(t *testing.T) {
	u := meters{tenants: map[string]*meter{"busy": {running: 1}}, busy: 1}
	idle := make([]meter, maxIdleMeters)
	for i := range idle {
		u.evictIdle(0)
		idle[i].key = fmt.Sprint(i)
		u.tenants[idle[i].key] = &idle[i]
	}
	expect.Equal(t, "the meters at the limit", len(u.tenants), 1+maxIdleMeters)
	u.evictIdle(0)
	expect.Equal(t, "the meters afterwards", len(u.tenants), 1+maxIdleMeters/2)
}
