//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// awaitProbe waits until a path answers with a status, and returns what it says.
func awaitProbe(a *harness.Agent, address, path string, want int) (body string) {
	a.T.Helper()
	harness.Eventually(a.T, fmt.Sprintf("%s answers %d", path, want), harness.Timeout, func() bool {
		status, text, err := harness.Probe(address, path)
		body = text
		return err == nil && status == want
	})
	return body
}

// The process is alive whatever NATS does; it is ready while NATS is there, and not while it drains.
func TestProbes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	server.Kill()
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	a := harness.Launch(t, harness.Settings{NATS: server.URL, Probes: address, YAML: harness.ThreeLevels})
	awaitProbe(a, address, "/livez", 200)
	a.AwaitSocket()
	if said := awaitProbe(a, address, "/readyz", 503); !strings.Contains(said, "NATS cannot be reached") {
		t.Errorf("/readyz says %q", said)
	}
	server.Start()
	awaitProbe(a, address, "/readyz", 200)
	server.Kill()
	awaitProbe(a, address, "/readyz", 503)
	awaitProbe(a, address, "/livez", 200)
	server.Start()
	awaitProbe(a, address, "/readyz", 200)

	a.Publish("jobs", "held")
	held := a.App("main").Pull(1, harness.Timeout)
	a.Signal(harness.SIGTERM)
	if said := awaitProbe(a, address, "/readyz", 503); !strings.Contains(said, "is draining") {
		t.Errorf("/readyz says %q", said)
	}
	awaitProbe(a, address, "/livez", 200)
	harness.Equal(t, "ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "exit code", a.Wait(harness.Timeout), 0)
	if status, _, err := harness.Probe(address, "/livez"); err == nil {
		t.Errorf("a stopped agent answers %d", status)
	}
}
