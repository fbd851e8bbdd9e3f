//go:build long

package upgrade

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An earlier holder's clock was a day ahead. So no clock keeps the fence from falling, and only the lease's record can.
func TestTheFenceNeverFallsInAnUpgradeOrARollback(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithAdoption)
	var last uint64
	for i, binary := range []string{harness.Fairlead, released, harness.Fairlead} {
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, Binary: binary, YAML: "queues: [{name: q, single_active_consumer: true}]\n"})
		a.Publish("q", "")
		if i == 0 {
			last = uint64(time.Now().Add(24 * time.Hour).UnixMicro())
			bucket, err := server.JetStream().KeyValue(t.Context(), "fairlead")
			if err == nil {
				_, err = bucket.Put(t.Context(), "lease.q", fmt.Appendf(nil, `{"holder":"x","boot":"x","released":true,"fence":%d,"ttl":1000000000}`, last))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for change := range 3 {
			app, session := a.SessionApp("q")
			d := app.Hold(1)[0]
			if mustRise := change == 0 || binary != released; d.Fence < last || mustRise && d.Fence == last {
				t.Fatalf("worker %d of agent %d gets the fence %d after %d", change, i, d.Fence, last)
			}
			last = d.Fence
			harness.Equal(t, "the ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
			session.Close()
			a.Publish("q", "")
		}
		a.Stop()
	}
}

// The standby is too old to know of offers. It sees a release that names it as the successor.
func TestAFailingPodLeavesTheLedgerToAnOlderStandby(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const file = "queues: [{name: q, single_active_consumer: true, retry: {max_attempts: 1000, backoff: [1ms]}}]\n" +
		"capsules: [{name: main, queues: [q], consumer_priority: %d}]\n"
	server, released := harness.StartNATS(t), harness.ReleasedAgent(t, harness.WithOutbox)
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
	for _, commit := range []string{harness.WithStepLogs, harness.WithAdoption, harness.WithOutbox} {
		t.Run(commit+"/leads", func(t *testing.T) { adoptUnder(t, harness.ReleasedAgent(t, commit), harness.Fairlead) })
		t.Run(commit+"/adopts", func(t *testing.T) { adoptUnder(t, harness.Fairlead, harness.ReleasedAgent(t, commit)) })
	}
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
