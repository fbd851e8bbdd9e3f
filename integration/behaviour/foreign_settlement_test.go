//go:build long

package behaviour

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The lease and the session outlast the test, so only the settlement can free the slot at the agent that delivered the job.
func TestARevokedJobThatIsSettledElsewhereFreesItsSlot(t *testing.T) {
	harness.Slow(t)
	limits := map[string]struct{ queue, capsule string }{
		"single active consumer": {"single_active_consumer: true", "concurrency: 10"},
		"capsule concurrency":    {"priority_levels: 1", "concurrency: 1"},
		"ordered keys":           {"ordered_keys: true", "concurrency: 10"},
	}
	for name, limit := range limits {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p := harness.StartPool(t, harness.StartNATS(t), 2, "queues: [{name: jobs, fair_share: true, retry: {backoff: [10ms]}, "+limit.queue+"}]\n"+
				"capsules: [{name: main, queues: [jobs], lease: 1h, "+limit.capsule+"}]\n")
			other := p.At(p.Leader())
			settleRevokedJobsElsewhere(t, p.At(p.Leader()+1), other)
		})
	}
}

// settleRevokedJobsElsewhere revokes jobs in every way. Each job starts only if the one before has freed its slot.
func settleRevokedJobsElsewhere(t *testing.T, holder, other *harness.Agent) {
	worker, s := holder.SessionApp("main")
	start := func(name string, headers ...string) api.Delivery {
		t.Logf("starting %q", name)
		holder.Publish("jobs", name, append(headers, api.HeaderKey, "acme")...)
		d := worker.Hold(1)[0]
		harness.Equal(t, "the job", string(d.Payload()), name)
		return d
	}
	cancel := func() { other.MustRun("cancel", "jobs", "--key", "acme") }
	ack := api.Settlement{Result: api.Ack}

	d := start("cancelled")
	cancel()
	s.AwaitRevoked(t, d, api.RevokedCancelled)
	harness.Equal(t, "its ack", other.SettleOne(d, ack), api.StatusCancelled)

	d = start("erased")
	other.MustRun("erase", "jobs", "acme", "--yes")
	s.AwaitRevoked(t, d, api.RevokedCancelled)
	harness.Equal(t, "its nack", other.SettleOne(d, api.Settlement{Result: api.Nack}), api.StatusCancelled)

	d = start("timed out", api.HeaderTimeout, "200ms")
	s.AwaitRevoked(t, d, api.RevokedTimeout)
	other.SettleOne(d, api.Settlement{Result: api.Nack}) // the answer depends on whether the leader's limit has passed too
	d = worker.Hold(1)[0]
	harness.Equal(t, "its next attempt", d.Attempt, 2)
	s.AwaitRevoked(t, d, api.RevokedTimeout)
	cancel()
	harness.Equal(t, "its ack after a timeout and a cancellation", other.SettleOne(d, ack), api.StatusCancelled)

	// The holder learns of the settlement and of the cancellation together, unless a heartbeat comes between them.
	d = start("cancelled after its nack")
	harness.Equal(t, "its nack", other.SettleOne(d, api.Settlement{Result: api.Nack, Delay: "1h"}), api.StatusOK)
	cancel()

	harness.Equal(t, "the last ack", holder.SettleOne(start("last"), ack), api.StatusOK)
}
