//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A killed agent hands nothing over, so its job waits for ack_wait. One that is stopped gives it back at once.
func TestAVirtualAgentEndsLikeAProcess(t *testing.T) {
	const ackWait, drainTimeout = 20 * time.Second, 3 * time.Second
	for name, c := range map[string]struct {
		end         func(*harness.Agent)
		least, most time.Duration
	}{
		"killed":  {(*harness.Agent).Kill, ackWait / 2, ackWait + 5*time.Second},
		"stopped": {(*harness.Agent).Stop, drainTimeout, drainTimeout + time.Second},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			server := harness.StartNATS(t)
			file := func(id string) harness.Settings {
				return harness.Settings{NATS: server.URL, YAML: "agent: {id: " + id + ", drain_timeout: 3s}\n" +
					"queues: [{name: jobs, ack_wait: 20s, retry: {backoff: [0s]}}]\ncapsules: [{name: main, queues: [jobs], lease: 1h}]\n"}
			}
			first, second := harness.StartAgent(t, file("first")), harness.StartAgent(t, file("second"))
			first.Publish("jobs", "x")
			first.App("main").Hold(1)
			began := time.Now()
			c.end(first)
			second.App("main").Take(1, 1)
			if took := time.Since(began); took < c.least || took > c.most {
				t.Errorf("the job came back after %v, want %v to %v", took, c.least, c.most)
			}
		})
	}
}
