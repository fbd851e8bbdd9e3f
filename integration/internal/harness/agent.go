package harness

import (
	"cmp"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// An Agent is a running agent, together with an HTTP client for its app socket.
type Agent struct {
	*Process
	T *testing.T
	// Dir holds the sockets, the configuration and the embedded store. Its path is short, because a socket's path must
	// be.
	Dir    string
	Socket string
	Admin  string
	HTTP   *http.Client
}

// TempDir creates a folder that is removed when the test ends. Unlike that of t.TempDir, its path is short enough for a
// socket.
func TempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Settings describes how to start an agent: its configuration file, its environment and its binary.
type Settings struct {
	ID string
	// NATS lists the servers' URLs, separated by commas. If it is empty, the agent runs an embedded server.
	NATS string
	// Embedded holds further settings of an embedded server, such as "sync_interval: always". Without a sync_interval, the
	// server saves the time for syncs.
	Embedded string
	// YAML is the rest of the configuration file, such as queues and capsules.
	YAML string
	// Dir is the folder of an earlier agent to reuse. If it is empty, the agent gets a new folder.
	Dir string
	// Probes is the address of /livez, /readyz and /metrics. If it is empty, they are not served.
	Probes string
	// Dashboard is the address of the dashboard. If it is empty, the dashboard is not served.
	Dashboard string
	// Env lists NAME=value pairs to add to the test's environment.
	Env []string
	// Flags lists further flags of "fairlead run". A virtual agent has no command line, and ignores them.
	Flags []string
	// Binary is the program to run. The default is the binary under test.
	Binary string
}

// StartAgent runs an agent and waits until its socket answers.
func StartAgent(t *testing.T, s Settings) *Agent {
	t.Helper()
	a := Launch(t, s)
	a.AwaitSocket()
	return a
}

// Launch starts an agent without waiting for its socket to answer.
func Launch(t *testing.T, s Settings) *Agent {
	t.Helper()
	if s.Dir == "" {
		s.Dir = TempDir(t)
	}
	if !strings.Contains(s.Embedded, "sync_interval") {
		s.Embedded = "sync_interval: 2m, " + s.Embedded
	}
	broker := "embedded: {store_dir: " + filepath.Join(s.Dir, "jetstream") + ", " + s.Embedded + "}"
	if s.NATS != "" {
		broker = "url: [" + strings.ReplaceAll(s.NATS, ",", ", ") + "]"
	}
	var text strings.Builder
	if s.ID != "" {
		text.WriteString("agent: {id: " + s.ID + "}\n")
	}
	a := NewAgent(t, s.Dir, filepath.Join(s.Dir, "agent.sock"))
	text.WriteString("nats: {" + broker + "}\nlisten: {socket: " + a.Socket + ", probes_http: \"" + s.Probes + "\", dashboard_http: \"" + s.Dashboard + "\"}\nlog: {format: text}\n" + s.YAML)
	file := filepath.Join(s.Dir, "fairlead.yaml")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if IsVirtual() && s.Binary == "" && s.Env == nil {
		a.Process = startVirtualAgent(t, "agent "+s.ID, file)
		return a
	}
	a.Process = Start(t, "agent "+s.ID, exec.Command(cmp.Or(s.Binary, Fairlead), append([]string{"run", "--config", file}, s.Flags...)...), s.Env...)
	return a
}

// StartDev runs "fairlead run --dev" with args, and waits until its socket answers.
func StartDev(t *testing.T, args ...string) *Agent {
	t.Helper()
	p := Start(t, "run --dev", exec.Command(Fairlead, append([]string{"run", "--dev"}, args...)...))
	return p.DevAgent(t)
}

// DevAgent waits until p, which must be "fairlead run --dev", has printed its socket's path and the socket answers. It
// returns that agent.
func (p *Process) DevAgent(t *testing.T) *Agent {
	t.Helper()
	var socket string
	Eventually(t, "run --dev prints FAIRLEAD_SOCKET=unix:///…", Timeout, func() bool {
		_, after, _ := strings.Cut(p.Stdout.String(), "FAIRLEAD_SOCKET=unix://")
		line, _, complete := strings.Cut(after, "\n")
		socket = strings.TrimSpace(line)
		return complete || !p.Running()
	})
	a := NewAgent(t, filepath.Dir(socket), socket)
	a.Process = p
	a.AwaitSocket()
	return a
}

// NewAgent returns a client for the agent that listens on socket. It starts nothing, so the result has no Process.
func NewAgent(t *testing.T, dir, socket string) *Agent {
	a := &Agent{T: t, Dir: dir, Socket: socket, Admin: filepath.Join(filepath.Dir(socket), "admin.sock")}
	a.HTTP = a.Client()
	return a
}

// Client returns a new HTTP client for the app socket, with its own connections.
func (a *Agent) Client() *http.Client {
	transport := &http.Transport{
		DialContext:         DialSocket(a.Socket),
		MaxIdleConnsPerHost: 64,
		DisableCompression:  true,
	}
	a.T.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// Env returns the environment variables that point commands and workers to this agent.
func (a *Agent) Env() []string { return []string{"FAIRLEAD_SOCKET=unix://" + a.Socket} }

// AwaitSocket waits until the app socket answers. It fails the test if the agent exits first.
func (a *Agent) AwaitSocket() {
	a.T.Helper()
	deadline := time.Now().Add(Timeout)
	for {
		answer, err := a.HTTP.Get("http://agent/v1/status")
		if err == nil {
			_ = answer.Body.Close()
			return
		}
		if !a.Running() || time.Now().After(deadline) {
			a.T.Fatalf("the agent's socket does not answer: %v", err)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// Stop drains the agent with SIGTERM. It fails the test unless the agent exits with code 0.
func (a *Agent) Stop() {
	a.T.Helper()
	a.Signal(SIGTERM)
	if code := a.Wait(Timeout); code != 0 {
		a.T.Fatalf("exit code %d after SIGTERM, want 0", code)
	}
}
