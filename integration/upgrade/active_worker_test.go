//go:build long

package upgrade

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const singleConsumerFile = "queues: [{name: q, single_active_consumer: true}]\n"

// An earlier holder's clock was a day ahead. So no clock keeps the fence from falling, and only the lease's record can.
var leaseFence = storeCase{
	name: "fence", writers: releasesSince(harness.WithAdoption, harness.WithReservedFences),
	leave: func(s *stage) {
		a := s.start(singleConsumerFile)
		a.Publish("q", "")
		s.Numbers["fence"] = uint64(time.Now().Add(24 * time.Hour).UnixMicro())
		bucket, err := s.server.JetStream().KeyValue(s.t.Context(), "fairlead")
		if err == nil {
			_, err = bucket.Put(s.t.Context(), "lease.q", fmt.Appendf(nil, `{"holder":"x","boot":"x","released":true,"fence":%d,"ttl":1000000000}`, s.Numbers["fence"]))
		}
		if err != nil {
			s.t.Fatal(err)
		}
		changeWorkers(s, a, s.commit == "" || slices.Contains(releasesSince(harness.WithOutbox), s.commit))
		a.Stop()
	},
	find: func(s *stage) { changeWorkers(s, s.start(singleConsumerFile), true) },
}

func TestTheFenceNeverFallsInAnUpgradeOrARollback(t *testing.T) { leaseFence.changeRelease(t) }

// changeWorkers gives three workers a job each. The first gets a higher fence than the noted one, and with eachRises so do the others.
func changeWorkers(s *stage, a *harness.Agent, eachRises bool) {
	for change := range 3 {
		app, session := a.SessionApp("q")
		d, last := app.Hold(1)[0], s.Numbers["fence"]
		if mustRise := change == 0 || eachRises; d.Fence < last || mustRise && d.Fence == last {
			s.t.Fatalf("worker %d of the %s gets the fence %d after %d", change, s.id, d.Fence, last)
		}
		s.Numbers["fence"] = d.Fence
		harness.Equal(s.t, "the ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
		session.Close()
		a.Publish("q", "")
	}
}

func TestAFailingPodLeavesTheLedgerToAStandbyOfThePreviousRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const file = "queues: [{name: q, single_active_consumer: true, retry: {max_attempts: 1000, backoff: [1ms]}}]\n" +
		"capsules: [{name: main, queues: [q], consumer_priority: %d}]\n"
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.PreviousRelease)
	failing := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: fmt.Sprintf(file, 1)})
	standby := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, Binary: released, YAML: fmt.Sprintf(file, 0)})
	failing.Publish("q", "")
	first := failing.App("main").Hold(1)[0]
	failing.SettleOne(first, api.Settlement{Result: api.Nack})
	var taken []api.Delivery
	harness.Eventually(t, "the standby gets the job", harness.Timeout, func() bool {
		for _, d := range failing.App("main").Pull(1, 100*time.Millisecond) {
			failing.SettleOne(d, api.Settlement{Result: api.Nack})
		}
		taken = standby.App("main").Pull(1, 100*time.Millisecond)
		return len(taken) > 0
	})
	if taken[0].Fence <= first.Fence {
		t.Errorf("the standby has the fence %d after %d", taken[0].Fence, first.Fence)
	}
}

// An agent is killed, and the next one adopts its job under a leader of another release.
func TestAJobIsAdoptedInAMixedFleet(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released := harness.ReleasedAgent(t, harness.PreviousRelease)
	t.Run("the release leads", func(t *testing.T) { adoptUnder(t, released, harness.Fairlead) })
	t.Run("the release adopts", func(t *testing.T) { adoptUnder(t, harness.Fairlead, released) })
}

func adoptUnder(t *testing.T, leaderBinary, memberBinary string) {
	const queues = "queues: [{name: q, history: 1h, concurrency_per_key: 1}]\n"
	server := harness.StartNATS(t)
	leader := harness.StartAgent(t, harness.Settings{NATS: server.URL, Binary: leaderBinary, YAML: queues})
	leader.Submit("first", api.HeaderKey, "acme")
	leader.Submit("second", api.HeaderKey, "acme")
	settings := harness.Settings{NATS: server.URL, Binary: memberBinary, YAML: "coordination: {lead: false}\n" + queues}
	member := harness.StartAgent(t, settings)
	app, _ := member.SessionApp("q")
	d := app.Hold(1)[0]
	member.Kill()

	member = harness.StartAgent(t, settings)
	member.Session()
	harness.Eventually(t, "the job is adopted", harness.Timeout, func() bool { return member.SettleOne(d, api.Settlement{Result: api.Extend}) == api.StatusOK })
	leader.App("q").WantEmpty()
	harness.Equal(t, "the ack", member.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "the tenant's next job", leader.App("q").Take(1, 1)[0].ID, "second")
	harness.Equal(t, "the adopted job's attempt", leader.JobBySeq(d.Seq).Attempt, 1)
}
