//go:build long

package behaviour

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startBareLeaf runs a hub with JetStream and a leaf node without it.
func startBareLeaf(t *testing.T) *harness.NATSServer {
	t.Helper()
	link := harness.FreePort(t)
	harness.StartNATSWith(t, fmt.Sprintf("leafnodes {listen: \"127.0.0.1:%d\"}\ndefault_js_domain {\"$G\": \"\"}\n", link))
	leaf := &harness.NATSServer{T: t, Port: harness.FreePort(t)}
	leaf.URL = fmt.Sprintf("nats://127.0.0.1:%d", leaf.Port)
	file := filepath.Join(harness.TempDir(t), "leaf.conf")
	text := fmt.Sprintf("listen: \"127.0.0.1:%d\"\nleafnodes {remotes: [{url: \"nats://127.0.0.1:%d\"}]}\ndefault_js_domain {\"$G\": \"\"}\n", leaf.Port, link)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	leaf.Process = harness.Start(t, "leaf node", exec.Command(harness.NATSBinary, "-c", file))
	leaf.AwaitJetStream()
	return leaf
}

// A large job is found by a new leader, retried, rejected, revived and delayed, and no read of it closes the leaf node's link.
func TestLargeJobsBehindALeafNode(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	leaf := startBareLeaf(t)
	s := harness.Settings{NATS: leaf.URL, Dir: harness.TempDir(t), YAML: `
queues: [{name: q, retry: {backoff: [10ms]}}]
capsules: [{name: main, queues: [q]}]
`}
	harness.StartAgent(t, s).Stop()
	large, largest := strings.Repeat("x", 900_000), strings.Repeat("x", 1_048_476)
	publish := leaf.Publisher()
	const small = 20 // so that the average size gives no warning
	publish("fl.q.q.d._", large)
	for range small {
		publish("fl.q.q.d._", "small")
	}
	a := harness.StartAgent(t, s)
	app := a.App("main")
	receive := func(payload string, result api.Settlement) {
		t.Helper()
		got := app.Hold(1)
		harness.Equal(t, "size", len(harness.Payloads(got)[0]), len(payload))
		harness.Equal(t, "settlement", a.SettleOne(got[0], result), api.StatusOK)
	}
	receive(large, api.Settlement{Result: api.Reject})
	app.Take(small, small)
	harness.Eventually(t, "the dead letter is stored", harness.Timeout, func() bool { return len(leaf.Subjects("FL_DEAD_q")) == 1 })
	a.MustRun("dead", "retry", "q", "--all")
	receive(large, api.Settlement{Result: api.Nack})
	receive(large, api.Settlement{Result: api.Ack})
	for _, payload := range []string{"small", large} {
		a.Publish("q", payload, api.HeaderDelay, "1s")
		receive(payload, api.Settlement{Result: api.Ack})
	}
	publish("fl.q.q.d._", largest)
	receive(largest, api.Settlement{Result: api.Nack})
	receive(largest, api.Settlement{Result: api.Ack})
	if log := leaf.Stderr.String(); strings.Contains(strings.ToLower(log), "maximum payload") {
		t.Errorf("the link was closed:\n%s", log)
	}
}
