package servicetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/service/node"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

const rivalCapsules = "\ncapsules: [{name: q, queues: [q]}, {name: fast, queues: [q], consumer_priority: 5}]"

func TestACapsuleBacksOffOnlyWhileAPreferredOneHasAnApp(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q}]"+rivalCapsules, func(t *testing.T, f *servicetest.Fixture) {
		reason := func(capsule int) string { return f.BackOffReason(f.Capsules()[capsule], "q") }
		f.Take("q")
		f.Want("before the preferred capsule has an app", "", reason(0))
		f.Take("fast")
		f.Want("the reasons of both", "capsule fast of this agent has consumer priority 5", reason(0), reason(1))
		bubble.Until(t, time.Minute, "the silent app no longer counts", func() bool { return reason(0) == "" })
	})
}

func TestALeaseMovesToAPreferredCapsuleOnceNoJobIsRunning(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q, single_active_consumer: true}]"+rivalCapsules, func(t *testing.T, f *servicetest.Fixture) {
		running := f.Start(broker.Publication{})
		f.Publish(broker.Publication{})
		for range 5 {
			f.Want("the jobs of both capsules", "0 0", len(f.Take("fast")), len(f.Take("q")))
		}
		f.Settle(running, api.Ack)
		bubble.Until(t, time.Minute, "the preferred capsule gets the next job", func() bool {
			f.Want("the other capsule's jobs", "0", len(f.Take("q")))
			return len(f.Take("fast")) == 1
		})
	})
}

func TestADrainStartsNothingAndWaitsForRunningJobs(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q}]", func(t *testing.T, f *servicetest.Fixture) {
		running := f.Start(broker.Publication{})
		f.Want("the state", "active", f.State())
		f.BeginDrain()
		f.Publish(broker.Publication{})
		f.Want("the state, and new jobs", "draining 0", f.State(), len(f.Take("q")))
		began := time.Now()
		f.AwaitDrain()
		f.Want("the wait for a job that never ends", f.Settings().Agent.DrainTimeout.String(), time.Since(began))
		began = time.Now()
		f.Go(func() {
			time.Sleep(3 * time.Second)
			f.Settle(running, api.Ack)
		})
		f.AwaitDrain()
		f.Want("the wait for a job that ends", "3s", time.Since(began).Truncate(time.Second))
		synctest.Wait()
	})
}

func TestEvictedAndExpiredJobsAreCountedApart(t *testing.T) {
	servicetest.Run(t, "queues: [{name: q, ttl: 2s, limits: {max_messages: 2, overflow: ring}}]", func(_ *testing.T, f *servicetest.Fixture) {
		for range 3 {
			f.Publish(broker.Publication{})
		}
		time.Sleep(3 * time.Second)
		f.Want("started, evicted, expired", "0 1 2", len(f.Take("q")), f.Counters.Evicted.Load("q", "0"), f.Counters.Expired.Load("q", "0"))
	})
}

func TestALostConnectionIsTheFirstWarning(t *testing.T) {
	got := node.ProblemWarnings([]api.Problem{
		{Queue: "a", Reason: "listing", Message: "no listing"},
		{Queue: "a", Reason: node.NoBroker, Message: "no NATS"},
		{Queue: "b", Reason: node.NoBroker, Message: "no NATS"},
	})
	expect.Equal(t, "the warnings", strings.Join(got, "; "), "queue a, b cannot serve: no NATS; queue a cannot serve: no listing")
}
