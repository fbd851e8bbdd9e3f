//go:build long

package recovery

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A worker that does not read holds its pull's response at the first job. The second has started, but is not written.
func TestAJobThatNeverArrivedUsesNoAttempt(t *testing.T) {
	harness.Slow(t)
	for name, c := range map[string]struct {
		setting  string
		embedded bool
	}{
		"an external server":       {},
		"an embedded server":       {embedded: true},
		"a single active consumer": {setting: ", single_active_consumer: true"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			settings := harness.Settings{ID: "pod", Dir: harness.TempDir(t), YAML: fmt.Sprintf(`coordination: {lease_ttl: 4s}
queues: [{name: large, ack_wait: 10m}, {name: q, ack_wait: 10m, retry: {max_attempts: 1}%s}]
capsules: [{name: both, queues: [large, q]}]
`, c.setting)}
			if !c.embedded {
				settings.NATS = harness.StartNATSWith(t, "max_payload: 8MB").URL
			}
			a := harness.StartAgent(t, settings)
			a.Publish("q", "it gets the lease")
			a.SettleOne(a.App("both").Hold(1)[0], api.Settlement{Result: api.Ack})
			a.Publish("large", strings.Repeat("\x00", 900_000)) // its encoding takes over 1 MiB
			a.Publish("q", "unarrived")
			worker, err := net.Dial("unix", a.Socket)
			harness.Equal(t, "connecting", err, nil)
			defer worker.Close()
			fmt.Fprint(worker, "POST /v1/capsules/both/pull?max=2&lease=10m HTTP/1.1\r\nHost: x\r\n\r\n")
			_, err = worker.Read(make([]byte, 1))
			harness.Equal(t, "the first byte, and the started jobs", fmt.Sprint(err, a.Queue("large").InFlight, a.Queue("q").InFlight), "<nil> 1 1")
			a.Kill()

			a = harness.StartAgent(t, settings)
			job := a.App("both").Hold(1)[0]
			harness.Equal(t, "the job that returns, and its attempt", fmt.Sprint(*job.Data, " ", job.Attempt), "unarrived 1")
			harness.Equal(t, "the jobs that may have arrived", a.Queue("large").InFlight, 1)
		})
	}
}
