//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// heartbeatWatchers counts the consumers that watch the whole bucket.
func heartbeatWatchers(s *harness.NATSServer) (n int) {
	bucket, err := s.JetStream().Stream(s.T.Context(), "KV_fairlead")
	if err != nil {
		s.T.Fatal(err)
	}
	for consumer := range bucket.ListConsumers(s.T.Context()).Info() {
		if consumer.PushBound && len(consumer.Config.FilterSubjects) == 0 {
			n++
		}
	}
	return n
}

// An agent that only hears the relay yields to a released agent of higher priority, and takes over when that dies.
func TestPriorityAndLeasesThroughTheRelay(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released, server := harness.ReleasedAgent(t, harness.PreviousRelease), harness.StartNATS(t)
	join := func(id, binary string, priority int) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: id, Binary: binary, NATS: server.URL, YAML: fmt.Sprintf(`
coordination: {heartbeat_interval: 500ms, stale_after: 3s, lease_ttl: 3s}
queues: [{name: plain}, {name: strict, single_active_consumer: true}]
capsules: [{name: main, queues: [plain, strict], consumer_priority: %d}]`, priority)})
	}
	var follower *harness.Agent
	for i := range 7 {
		follower = join(fmt.Sprint("new", i), "", 0)
	}
	old := join("old", released, 10)
	harness.Eventually(t, "only the relay and its standbys watch heartbeats", harness.Timeout, func() bool { return heartbeatWatchers(server) == 3 })
	low := follower.App("main")
	follower.Publish("strict", "first")
	low.Take(1, 1)
	low.Flush()
	high := old.App("main")
	harness.Eventually(t, "the follower yields both queues", harness.Timeout, func() bool {
		high.Pull(1, 0)
		queues := follower.Capsule("main").Queues
		return strings.Contains(queues[0].Why, "backs off") && strings.Contains(queues[1].Why, "stands by")
	})
	follower.Publish("strict", "second")
	high.Take(1, 1)
	high.Flush()
	old.Kill()
	harness.Eventually(t, "the follower knows that it is gone", harness.Timeout, func() bool {
		var status api.AgentStatus
		follower.Get("/v1/status", &status)
		return len(status.Peers) == 6 && !slices.ContainsFunc(status.Peers, func(p api.Peer) bool { return p.Agent == "old" })
	})
	follower.Publish("strict", "third")
	follower.Publish("plain", "fourth")
	low.Take(2, 1)
}
