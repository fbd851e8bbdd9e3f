//go:build long

package behaviour

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startDomains starts the domain "hub", and the domain "edge" as its leaf node.
func startDomains(t *testing.T) (hub, edge *harness.NATSServer) {
	t.Helper()
	port := harness.FreePort(t)
	hub = harness.StartNATSWith(t, fmt.Sprintf("server_name: hub\nmax_payload: 256KB\njetstream: {domain: hub}\nleafnodes: {listen: '127.0.0.1:%d'}", port))
	edge = harness.StartNATSWith(t, fmt.Sprintf("server_name: edge\nmax_payload: 256KB\njetstream: {domain: edge}\nleafnodes: {remotes: [{url: 'nats://127.0.0.1:%d'}]}", port))
	nc := edge.Connect()
	harness.Eventually(t, "the leaf node is linked", harness.Timeout, func() bool {
		_, err := nc.Request("$JS.hub.API.INFO", nil, time.Second)
		return err == nil
	})
	return hub, edge
}

func TestTheQuickstartBehindALeafNode(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	_, edge := startDomains(t)
	file := harness.NewIdentity(t, "domain: hub, url: "+edge.URL, quickstartQueues(t))
	a := file.RunWithSetup(t)
	useEveryStream(t, a)
	a.MustRun("validate", "--connect", "--config", file.File)
	if info, err := edge.JetStream().AccountInfo(t.Context()); err != nil || info.Streams > 0 {
		t.Errorf("the leaf node's own JetStream: %+v, %v", info, err)
	}
}

func TestManyDelayedJobsBehindALeafNode(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	_, edge := startDomains(t)
	a := harness.NewIdentity(t, "domain: hub, url: "+edge.URL, "queues: [{name: q}]").RunWithSetup(t)
	const n = 2000 // their subjects exceed max_payload
	a.BatchText("q", []byte(strings.Repeat(`{"data":"x","delay":"1h","key":"`+strings.Repeat("k", 120)+`"}`+"\n", n)))
	a.MustRun("delayed", "list", "q")
	harness.Equal(t, "delayed jobs", a.Queue("q").Delayed, n)
	if log := edge.Stderr.String(); strings.Contains(log, "Leafnode connection closed") {
		t.Errorf("the link was cut:\n%s", harness.Tail(log))
	}
}

func TestTwoDomainsCannotShareAPrefix(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const queues = "queues: [{name: q}]"
	hub, edge := startDomains(t)
	first := harness.NewIdentity(t, "url: "+hub.URL, queues).RunWithSetup(t)
	first.Publish("q", "of the hub")
	file := harness.NewIdentity(t, "url: "+edge.URL, queues).File
	for _, args := range [][]string{{"validate", "--connect"}, {"setup"}, {"run"}} {
		if stdout, stderr, code := harness.Command(t, nil, append(args, "--config", file)...); code == 0 || !strings.Contains(stdout+stderr, "nats.prefix") {
			t.Errorf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	second := harness.NewIdentity(t, "prefix: edge, url: "+edge.URL, queues).RunWithSetup(t)
	second.Publish("q", "of the edge")
	harness.Equal(t, "the edge's job", harness.Payloads(second.App("q").Take(1, 1))[0], "of the edge")
	harness.Equal(t, "the hub's job", harness.Payloads(first.App("q").Take(1, 1))[0], "of the hub")
	first.MustRun("validate", "--connect", "--config", first.Dir+"/fairlead.yaml") // the refused agent has left no journal

	// Two journals that both answer are not taken for one that answers twice.
	journal, err := hub.JetStream().Stream(t.Context(), "FL_J_q")
	if err != nil {
		t.Fatal(err)
	}
	edge.CreateStream("FL_J_q", journal.CachedInfo().Config.Subjects...)
	harness.Eventually(t, "validate finds the second journal", harness.Timeout, func() bool {
		_, stderr, _ := harness.Command(t, nil, "validate", "--connect", "--config", first.Dir+"/fairlead.yaml")
		return strings.Contains(stderr, "nats.prefix")
	})
}

func TestTLSHandshakeFirst(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	donor := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	files, port := harness.Identity{Dir: harness.TempDir(t)}, harness.FreePort(t)
	files.Write(t, "cert", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw})))
	files.Write(t, "key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	files.Write(t, "nats.conf", fmt.Sprintf(`listen: "127.0.0.1:%d"
jetstream: {store_dir: "%[2]s"}
tls: {cert_file: "%[2]s/cert", key_file: "%[2]s/key", handshake_first: true}`, port, files.Dir))
	harness.Start(t, "nats-server", exec.Command(harness.NATSBinary, "-c", files.Dir+"/nats.conf"))
	nats := fmt.Sprintf("url: 'tls://127.0.0.1:%d', tls: {ca: %s/cert, handshake_first: true}", port, files.Dir)
	a := harness.NewIdentity(t, nats, "queues: [{name: q}]").RunWithSetup(t)
	a.Publish("q", "x")
	a.App("q").Take(1, 1)
}
