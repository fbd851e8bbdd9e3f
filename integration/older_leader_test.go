package integration

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// A released leader knows neither snoozes nor timeouts. It must still end each delivery, and keep the job.
func TestNewSettlementsUnderAnOlderLeader(t *testing.T) {
	t.Parallel()
	const yaml = "queues: [{name: jobs, retry: {backoff: [10ms]}}]\n"
	server := startNATS(t)
	old := startAgent(t, settings{id: "old", nats: server.url, yaml: yaml, binary: releasedAgent(t, journalV1)})
	a := startAgent(t, settings{id: "new", nats: server.url, yaml: yaml + "coordination: {lead: false}\n"})
	worker, s := a.sessionApp("jobs")

	a.publish("jobs", "throttled", api.HeaderCost, "7")
	d := worker.hold(1)[0]
	equal(t, "the cost", d.Cost, 7)
	equal(t, "progress", a.say(d, api.Settlement{Result: api.Extend, Progress: "1"}), api.StatusOK)
	equal(t, "a snooze", a.say(d, api.Settlement{Result: api.Snooze, Delay: "10ms", Scope: api.ScopeKey}), api.StatusOK)
	equal(t, "an ack", a.say(worker.hold(1)[0], api.Settlement{Result: api.Ack, Cost: new(int64(9)), Output: "1"}), api.StatusOK)

	a.publish("jobs", "hangs", api.HeaderTimeout, "300ms")
	d = worker.hold(1)[0]
	s.awaitRevoked(t, d, api.RevokedTimeout)
	equal(t, "a late ack", a.say(d, api.Settlement{Result: api.Ack}), api.StatusExpired)
	equal(t, "the next attempt", old.app("jobs").take(1, 1)[0].Attempt, 2)

	a.publish("jobs", "later", api.HeaderDelay, "1h")
	equal(t, "delayed jobs", a.queue("jobs").Delayed, 1)
}
