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

// An Agent is a running binary and a client of its app socket.
type Agent struct {
	*Process
	T      *testing.T
	Dir    string // short, since a socket's path is; holds the socket, the configuration and the embedded store
	Socket string
	Admin  string
	HTTP   *http.Client
}

// TempDir is a temporary folder with a short path.
func TempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Settings is an agent's configuration: where NATS is ("" is embedded) and the rest of the file.
type Settings struct {
	ID   string
	NATS string // several are separated by commas
	YAML string // queues, capsules and what else
	Dir  string // of an agent that ran before; "" is a new one
	// Probes is the address of /livez, /readyz and /metrics; "" is none.
	Probes string
	// Dashboard is the address of the dashboard; "" is none.
	Dashboard string
	Env       []string // NAME=value, beside the test's own
	Binary    string   // another one than the binary under test; "" is that
}

// StartAgent runs an agent and waits until its socket answers.
func StartAgent(t *testing.T, s Settings) *Agent {
	t.Helper()
	a := Launch(t, s)
	a.AwaitSocket()
	return a
}

// Launch runs an agent and does not wait.
func Launch(t *testing.T, s Settings) *Agent {
	t.Helper()
	if s.Dir == "" {
		s.Dir = TempDir(t)
	}
	broker := "embedded: {store_dir: " + filepath.Join(s.Dir, "jetstream") + "}"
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
	a.Process = Start(t, "agent "+s.ID, exec.Command(cmp.Or(s.Binary, Fairlead), "run", "--config", file), s.Env...)
	return a
}

// StartDev runs an agent as run --dev does.
func StartDev(t *testing.T, args ...string) *Agent {
	t.Helper()
	p := Start(t, "run --dev", exec.Command(Fairlead, append([]string{"run", "--dev"}, args...)...))
	return p.DevAgent(t)
}

// DevAgent waits until p, a run --dev, has said where its socket is.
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

func NewAgent(t *testing.T, dir, socket string) *Agent {
	a := &Agent{T: t, Dir: dir, Socket: socket, Admin: filepath.Join(filepath.Dir(socket), "admin.sock")}
	a.HTTP = a.Client()
	return a
}

// Client returns an HTTP client of the app socket with connections of its own.
func (a *Agent) Client() *http.Client {
	transport := &http.Transport{
		DialContext:         DialSocket(a.Socket),
		MaxIdleConnsPerHost: 64,
		DisableCompression:  true,
	}
	a.T.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// Env leads commands and workers to this agent.
func (a *Agent) Env() []string { return []string{"FAIRLEAD_SOCKET=unix://" + a.Socket} }

// AwaitSocket waits until the socket answers.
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

// Stop drains the agent with SIGTERM and wants exit code 0.
func (a *Agent) Stop() {
	a.T.Helper()
	a.Signal(SIGTERM)
	if code := a.Wait(Timeout); code != 0 {
		a.T.Fatalf("exit code %d after SIGTERM, want 0", code)
	}
}
