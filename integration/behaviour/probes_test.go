package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// probes waits until a path answers with a status, and returns what it says.
func probes(a *harness.Agent, address, path string, want int) (body string) {
	a.T.Helper()
	harness.Eventually(a.T, fmt.Sprintf("%s answers %d", path, want), harness.Patience, func() bool {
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
	probes(a, address, "/livez", 200)
	a.Ready()
	if said := probes(a, address, "/readyz", 503); !strings.Contains(said, "NATS cannot be reached") {
		t.Errorf("/readyz says %q", said)
	}
	server.Start()
	probes(a, address, "/readyz", 200)
	server.Kill()
	probes(a, address, "/readyz", 503)
	probes(a, address, "/livez", 200)
	server.Start()
	probes(a, address, "/readyz", 200)

	a.Publish("jobs", "held")
	held := a.App("main").Pull(1, harness.Patience)
	a.Signal(harness.SIGTERM)
	if said := probes(a, address, "/readyz", 503); !strings.Contains(said, "is draining") {
		t.Errorf("/readyz says %q", said)
	}
	probes(a, address, "/livez", 200)
	harness.Equal(t, "ack", a.Say(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "exit code", a.Wait(harness.Patience), 0)
	if status, _, err := harness.Probe(address, "/livez"); err == nil {
		t.Errorf("a stopped agent answers %d", status)
	}
}
