//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// canary is a secret that is nowhere to be seen.
const canary = "c4n4ry-in-the-coal-mine"

// However an agent signs in, and whether it may, its secret is in no log, answer, metric, error, and nowhere in NATS.
func TestNoSecretIsShown(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	pair, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	seed, err := pair.Seed()
	if err != nil {
		t.Fatal(err)
	}
	public, err := pair.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	byUser := fmt.Sprintf("authorization: {users: [{user: app, password: %q}]}", canary)
	for name, way := range map[string]struct {
		server string        // its configuration
		auth   []nats.Option // of the test's own connections
		secret string        // what must not be seen
		url    string        // of the agent
		signIn string        // and more; %s is a file with the secret
		refuse bool          // the server does not know the secret
	}{
		"password in the address": {byUser, []nats.Option{nats.UserInfo("app", canary)}, canary, "app:" + canary + "@", "", false},
		"a wrong one":             {byUser, []nats.Option{nats.UserInfo("app", canary)}, canary + "-of-another", "app:" + canary + "-of-another@", "", true},
		"token file":              {fmt.Sprintf("authorization: {token: %q}", canary), []nats.Option{nats.Token(canary)}, canary, "", "token_file: %s", false},
		"nkey":                    {fmt.Sprintf("authorization: {users: [{nkey: %s}]}", public), []nats.Option{nats.Nkey(public, pair.Sign)}, string(seed), "", "nkey: %s", false},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATSWith(t, way.server, way.auth...)
			w := secretScanner{t: t, secret: way.secret}
			w.agent(server, fmt.Sprintf("nats://%s127.0.0.1:%d", way.url, server.Port), way.signIn, !way.refuse)
		})
	}
}

// secretScanner looks for a secret in all that an agent shows.
type secretScanner struct {
	t      *testing.T
	secret string
}

// look fails the test when a text has the secret.
func (w *secretScanner) look(where, text string) {
	w.t.Helper()
	if strings.Contains(text, w.secret) || strings.Contains(text, canary) {
		w.t.Errorf("%s shows the secret: %.600s", where, text)
	}
}

// agent runs one through what it does, and looks everywhere.
func (w *secretScanner) agent(server *harness.NATSServer, address, signIn string, may bool) {
	t := w.t
	dir := harness.TempDir(t)
	file, secretFile := filepath.Join(dir, "fairlead.yaml"), filepath.Join(dir, "secret")
	if signIn != "" {
		signIn = ", " + fmt.Sprintf(signIn, secretFile)
	}
	a := harness.NewAgent(t, dir, filepath.Join(dir, "agent.sock"))
	probes := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	text := fmt.Sprintf("agent: {drain_timeout: 1s}\nnats: {url: \"%s\"%s}\nlisten: {socket: %s, probes_http: \"%s\", dashboard_http: \"\"}\nlog: {level: trace, format: text}\nqueues: [{name: jobs, fair_share: true, single_active_consumer: true}]\ncapsules: [{name: work, queues: [jobs]}]\n",
		address, signIn, a.Socket, probes)
	for path, content := range map[string]string{file: text, secretFile: w.secret + "\n"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		t.Helper()
		cmd := testbinary.Adopt(exec.CommandContext(t.Context(), harness.Fairlead, args...))
		cmd.Env = harness.Environment(a.Env()...)
		out, _ := cmd.CombinedOutput()          // also failures say things
		if len(out) == 0 && args[0] != "pull" { // which can find nothing
			t.Errorf("%q says nothing", args)
		}
		w.look(strings.Join(args, " "), string(out))
	}
	a.Process = harness.Start(t, "agent", exec.Command(harness.Fairlead, "run", "--config", file))
	a.AwaitSocket()
	if may {
		run("publish", "jobs", "--key", "acme", "hello")
		run("pull", "work", "--wait", "0s")
		run("setup", "--config", file)
	}
	for _, args := range [][]string{{"status"}, {"status", "-o", "json"}, {"queues"}, {"queues", "jobs", "-o", "json"}, {"dead", "list", "jobs"}, {"dead", "list", "jobs", "-o", "json"}} {
		run(args...)
	}
	run("validate", "--config", file)
	run("validate", "--config", file, "--connect", "--timeout", "1s")
	for _, path := range []string{"/readyz", "/metrics"} {
		_, body, err := harness.Probe(probes, path)
		if err != nil {
			t.Fatal(err)
		}
		w.look(path, body)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(text, "queues: [jobs]", "queues: [job]", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	run("validate", "--config", file)
	if may {
		w.stored(server)
	}
	a.Stop()
	w.look("the agent's log", a.Stderr.String())
	w.look("the agent's output", a.Stdout.String())
	if may && !strings.Contains(a.Stderr.String(), "connected to NATS") || !may && strings.Contains(a.Stderr.String(), "connected to NATS") {
		t.Errorf("the agent signed in, or did not, against the test's intention: %s", harness.Tail(a.Stderr.String()))
	}
}

// stored looks at what is kept in NATS.
func (w *secretScanner) stored(server *harness.NATSServer) {
	t := w.t
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for info := range js.ListStreams(t.Context()).Info() {
		text, err := json.Marshal(info)
		if err != nil {
			t.Fatal(err)
		}
		w.look("stream "+info.Config.Name, string(text))
		stream, err := js.Stream(t.Context(), info.Config.Name)
		if err != nil {
			t.Fatal(err)
		}
		for seq := info.State.FirstSeq; seq <= info.State.LastSeq && info.State.Msgs > 0; seq++ {
			m, err := stream.GetMsg(t.Context(), seq)
			if err != nil {
				continue // deleted
			}
			seen++
			w.look("a message of "+info.Config.Name, fmt.Sprintf("%s %v %s", m.Subject, m.Header, m.Data))
		}
	}
	if seen == 0 {
		t.Error("nothing was found in NATS: the test looks at the wrong place")
	}
}
