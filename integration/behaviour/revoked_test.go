//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// cleanup is how long a revoked handler goes on: longer than two heartbeats, and than the leader's own time limit.
const cleanup = 2500 * time.Millisecond

func TestATimeoutFreesAnOrderedKey(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, a := harness.StartTwoAgents(t, "ordered_keys: true, timeout: 1h, retry: {max_attempts: 2, backoff: [10ms]}")
		a.MustRun("publish", "jobs", "--key", "acme", "--timeout", "500ms", "hangs")
		a.Publish("jobs", "next", api.HeaderKey, "acme")
		worker, s := a.SessionApp("jobs")
		for i, lingers := range []time.Duration{cleanup, 0} {
			d := worker.Hold(1)[0]
			harness.Equal(t, "the attempt", d.Attempt, i+1)
			s.AwaitRevoked(t, d, api.RevokedTimeout)
			harness.Equal(t, "an extension", a.SettleOne(d, api.Settlement{Result: api.Extend}), api.StatusExpired)
			harness.Equal(t, "jobs beside the hung handler", len(worker.Pull(1, lingers)), 0)
			harness.Equal(t, "its ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusExpired)
		}
		harness.Equal(t, "the next job", harness.Payloads(worker.Hold(1))[0], "next")
		harness.WantMentions(t, "the dead letters", a.MustRun("dead", "list", "jobs"), "timeout")
		awaitLog(a, "reached its timeout")
	})
}

func TestACancelledJobNeverOverlapsItsSuccessor(t *testing.T) {
	harness.Slow(t)
	for name, queue := range map[string]string{"ordered": "ordered_keys: true", "capped": "limits: {in_flight: 1}"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p, a := harness.StartTwoAgents(t, queue)
			a.Publish("jobs", "first", api.HeaderKey, "acme", api.HeaderID, "first")
			a.Publish("jobs", "next", api.HeaderKey, "acme")
			worker, s := a.SessionApp("jobs")
			d := worker.Hold(1)[0]
			a.MustRun("cancel", "jobs", "--id", "first", "--key", "acme")
			s.AwaitRevoked(t, d, api.RevokedCancelled)
			harness.Equal(t, "jobs during the cleanup", len(worker.Pull(1, cleanup)), 0)
			p.Kill(p.Leader())
			p.Leader()
			harness.Equal(t, "jobs during the cleanup, under the next leader", len(worker.Pull(1, cleanup)), 0)
			harness.Equal(t, "its nack", a.SettleOne(d, api.Settlement{Result: api.Nack}), api.StatusCancelled)
			harness.Equal(t, "the next job", harness.Payloads(worker.Hold(1))[0], "next")
		})
	}
}

func TestAStoppingAgentTellsItsHandlers(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "agent: {drain_timeout: 100ms}\nqueues: [{name: jobs}]\n"}
		stays, stops := harness.StartAgent(t, s), harness.StartAgent(t, s)
		stays.Publish("jobs", "slow")
		worker, session := stops.SessionApp("jobs")
		d := worker.Hold(1)[0]
		stops.Stop()
		session.AwaitRevoked(t, d, api.RevokedExpired)
		harness.Equal(t, "the attempt at the other agent", stays.App("jobs").Hold(1)[0].Attempt, 2)
	})
}

func TestADrainUsesNoAttempt(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "agent: {drain_timeout: 100ms}\nqueues: [{name: jobs, retry: {max_attempts: 1}}]\n"}
		stays := harness.StartAgent(t, s)
		stays.Publish("jobs", "slow")
		for attempt := 1; attempt <= 3; attempt++ {
			stops := harness.StartAgent(t, s)
			worker, _ := stops.SessionApp("jobs")
			d := worker.Hold(1)[0]
			harness.Equal(t, "attempt and max_attempts", [2]int{d.Attempt, d.MaxAttempts}, [2]int{attempt, attempt})
			stops.Stop()
		}
		d := stays.App("jobs").Hold(1)[0]
		harness.Equal(t, "the nack of the first attempt that counts", stays.SettleOne(d, api.Settlement{Result: api.Nack}), api.StatusOK)
		harness.Eventually(t, "it is a dead letter", harness.Timeout, func() bool { return stays.Queue("jobs").Dead == 1 })
	})
}
