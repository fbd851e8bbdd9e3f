package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// startBareLeaf runs a hub with JetStream and a leaf node without it.
func startBareLeaf(t *testing.T) *natsServer {
	t.Helper()
	link := freePort(t)
	startNATSWith(t, fmt.Sprintf("leafnodes {listen: \"127.0.0.1:%d\"}\ndefault_js_domain {\"$G\": \"\"}\n", link))
	leaf := &natsServer{t: t, port: freePort(t)}
	leaf.url = fmt.Sprintf("nats://127.0.0.1:%d", leaf.port)
	file := filepath.Join(folder(t), "leaf.conf")
	text := fmt.Sprintf("listen: \"127.0.0.1:%d\"\nleafnodes {remotes: [{url: \"nats://127.0.0.1:%d\"}]}\ndefault_js_domain {\"$G\": \"\"}\n", leaf.port, link)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	leaf.process = start(t, "leaf node", exec.Command(natsBinary, "-c", file))
	leaf.awaitJetStream()
	return leaf
}

// A large job is found by a new leader, retried, rejected, revived and delayed, and no read of it closes the leaf node's link.
func TestLargeJobsBehindALeafNode(t *testing.T) {
	slow(t)
	t.Parallel()
	leaf := startBareLeaf(t)
	s := settings{nats: leaf.url, dir: folder(t), yaml: `
queues: [{name: q, retry: {backoff: [10ms]}}]
capsules: [{name: main, queues: [q]}]
`}
	startAgent(t, s).stop()
	large, largest := strings.Repeat("x", 900_000), strings.Repeat("x", 1_048_476)
	publish := leaf.publisher()
	const small = 20 // so that the average size gives no warning
	publish("fl.q.q.d._", large)
	for range small {
		publish("fl.q.q.d._", "small")
	}
	a := startAgent(t, s)
	app := a.app("main")
	receive := func(payload string, result api.Settlement) {
		t.Helper()
		got := app.hold(1)
		equal(t, "size", len(data(got)[0]), len(payload))
		equal(t, "settlement", a.say(got[0], result), api.StatusOK)
	}
	receive(large, api.Settlement{Result: api.Reject})
	app.take(small, small)
	eventually(t, "the dead letter is stored", patience, func() bool { return len(leaf.subjects("FL_DEAD_q")) == 1 })
	a.must("dead", "retry", "q", "--all")
	receive(large, api.Settlement{Result: api.Nack})
	receive(large, api.Settlement{Result: api.Ack})
	for _, payload := range []string{"small", large} {
		a.publish("q", payload, api.HeaderDelay, "1s")
		receive(payload, api.Settlement{Result: api.Ack})
	}
	publish("fl.q.q.d._", largest)
	receive(largest, api.Settlement{Result: api.Nack})
	receive(largest, api.Settlement{Result: api.Ack})
	if log := leaf.errs.String(); strings.Contains(strings.ToLower(log), "maximum payload") {
		t.Errorf("the link was closed:\n%s", log)
	}
}
