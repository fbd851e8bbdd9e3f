package integration

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// probe asks an agent's TCP address.
func probe(address, path string) (status int, body string, err error) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: 10 * time.Second}
	answer, err := client.Get("http://" + address + path)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text), err
}

// probes waits until a path answers with a status, and returns what it says.
func (a *agent) probes(address, path string, want int) (body string) {
	a.t.Helper()
	eventually(a.t, fmt.Sprintf("%s answers %d", path, want), patience, func() bool {
		status, text, err := probe(address, path)
		body = text
		return err == nil && status == want
	})
	return body
}

// The process is alive whatever NATS does; it is ready while NATS is there, and not while it drains.
func TestProbes(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	server.kill()
	address := fmt.Sprintf("127.0.0.1:%d", freePort(t))
	a := launch(t, settings{nats: server.url, probes: address, yaml: threeLevels})
	a.probes(address, "/livez", 200)
	a.ready()
	if said := a.probes(address, "/readyz", 503); !strings.Contains(said, "NATS cannot be reached") {
		t.Errorf("/readyz says %q", said)
	}
	server.start()
	a.probes(address, "/readyz", 200)
	server.kill()
	a.probes(address, "/readyz", 503)
	a.probes(address, "/livez", 200)
	server.start()
	a.probes(address, "/readyz", 200)

	a.publish("jobs", "held")
	held := a.app("main").pull(1, patience)
	a.signal(sigterm)
	if said := a.probes(address, "/readyz", 503); !strings.Contains(said, "is draining") {
		t.Errorf("/readyz says %q", said)
	}
	a.probes(address, "/livez", 200)
	equal(t, "ack", a.say(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	equal(t, "exit code", a.wait(patience), 0)
	if status, _, err := probe(address, "/livez"); err == nil {
		t.Errorf("a stopped agent answers %d", status)
	}
}
