//go:build long

package upgrade

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A released leader knows neither snoozes nor timeouts. It must still end each delivery, and keep the job.
func TestNewSettlementsUnderAnOlderLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const yaml = "queues: [{name: jobs, retry: {backoff: [10ms]}}]\n"
	server := harness.StartNATS(t)
	old := harness.StartAgent(t, harness.Settings{ID: "old", NATS: server.URL, YAML: yaml, Binary: harness.ReleasedAgent(t, harness.JournalV1)})
	a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: server.URL, YAML: yaml + "coordination: {lead: false}\n"})
	worker, s := a.SessionApp("jobs")

	a.Publish("jobs", "throttled", api.HeaderCost, "7")
	d := worker.Hold(1)[0]
	harness.Equal(t, "the cost", d.Cost, 7)
	harness.Equal(t, "progress", a.SettleOne(d, api.Settlement{Result: api.Extend, Progress: "1"}), api.StatusOK)
	harness.Equal(t, "a snooze", a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "10ms", Scope: api.ScopeKey}), api.StatusOK)
	harness.Equal(t, "an ack", a.SettleOne(worker.Hold(1)[0], api.Settlement{Result: api.Ack, Cost: new(int64(9)), Output: "1"}), api.StatusOK)

	a.Publish("jobs", "hangs", api.HeaderTimeout, "300ms")
	d = worker.Hold(1)[0]
	s.AwaitRevoked(t, d, api.RevokedTimeout)
	harness.Equal(t, "a late ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusExpired)
	harness.Equal(t, "the next attempt", old.App("jobs").Take(1, 1)[0].Attempt, 2)

	a.Publish("jobs", "later", api.HeaderDelay, "1h")
	harness.Equal(t, "delayed jobs", a.Queue("jobs").Delayed, 1)
}

// An older leader could do only half of an erasure, and an older member would show the history again once it leads.
func TestEraseWaitsForTheEndOfAnUpgrade(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range []string{harness.JournalV1, harness.WithJobTable} { // later releases know erasures
		for role, refusal := range map[string]string{"leader": "the queue's leader runs an older version", "member": "cannot erase the tenant's history"} {
			t.Run(commit+" as "+role, func(t *testing.T) {
				harness.Parallel(t)
				current := harness.Settings{ID: "new", YAML: "queues: [{name: jobs, fair_share: true}]\n"}
				released := harness.Settings{ID: "old", YAML: current.YAML, Binary: harness.ReleasedAgent(t, commit)}
				current.NATS = harness.StartNATS(t).URL
				released.NATS = current.NATS
				lead := func(s harness.Settings) *harness.Agent {
					a := harness.StartAgent(t, s)
					harness.Eventually(t, s.ID+" leads", harness.Timeout, func() bool { return a.Queue("jobs").Leader == s.ID })
					return a
				}
				var a, old *harness.Agent
				if role == "leader" {
					old = lead(released)
					a = harness.StartAgent(t, current)
				} else {
					a = lead(current)
					old = harness.StartAgent(t, released)
				}
				a.Publish("jobs", "waits", api.HeaderKey, "acme")
				a.Publish("jobs", "later", api.HeaderKey, "acme", api.HeaderDelay, "1h")
				harness.Eventually(t, "the leader knows its members", harness.Timeout, func() bool {
					_, complaint, _ := harness.Command(t, a, "erase", "jobs", "nobody", "--yes")
					return strings.Contains(complaint, refusal)
				})

				_, complaint, code := harness.Command(t, a, "erase", "jobs", "acme", "--yes")
				harness.WantMentions(t, "the refusal", complaint, refusal, "finish the upgrade")
				harness.Equal(t, "it fails", code != 0, true)
				q := a.Queue("jobs")
				harness.Equal(t, "the waiting and the delayed jobs", [2]uint64{q.Waiting, q.Delayed}, [2]uint64{1, 1})

				old.Stop()
				harness.Eventually(t, "erasing is possible again", harness.Timeout, func() bool {
					_, _, code := harness.Command(t, a, "erase", "jobs", "nobody", "--yes")
					return code == 0
				})
				harness.WantMentions(t, "the answer", a.MustRun("erase", "jobs", "acme", "--yes"), "is erased: 2 waiting")
			})
		}
	}
}
