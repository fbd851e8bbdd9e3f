package harness

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// An Identity is a file whose agent signs in as one user of a server.
type Identity struct{ Dir, File, socket, Probes string }

// NewUserIdentity writes the file of a user; its password is its name.
func NewUserIdentity(t *testing.T, user, url, rest string) Identity {
	t.Helper()
	i := Identity{Dir: TempDir(t), Probes: fmt.Sprintf("127.0.0.1:%d", FreePort(t))}
	i.File, i.socket = filepath.Join(i.Dir, "fairlead.yaml"), filepath.Join(i.Dir, "agent.sock")
	i.Write(t, "password", user)
	i.Write(t, "fairlead.yaml", fmt.Sprintf(`agent: {id: %s}
nats: {url: "%s", user: %s, password_file: %s}
listen: {socket: %s, probes_http: "%s", dashboard_http: ""}
log: {format: text}
%s`, user, url, user, filepath.Join(i.Dir, "password"), i.socket, i.Probes, rest))
	return i
}

func (i Identity) Write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(i.Dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Run starts the agent of an identity that may not make streams.
func (i Identity) Run(t *testing.T) *Agent {
	t.Helper()
	a := NewAgent(t, i.Dir, i.socket)
	a.Process = Start(t, "agent", exec.Command(Fairlead, "run", "--config", i.File, "--no-setup"))
	a.AwaitSocket()
	return a
}

// RunWithSetup starts an agent that makes its own streams, and waits until it is ready.
func (i Identity) RunWithSetup(t *testing.T) *Agent {
	t.Helper()
	a := NewAgent(t, i.Dir, i.socket)
	a.Process = Start(t, "agent", exec.Command(Fairlead, "run", "--config", i.File))
	a.AwaitSocket()
	Eventually(t, "the agent is ready", Timeout, i.IsReady)
	return a
}

func (i Identity) IsReady() bool {
	answer, err := http.Get("http://" + i.Probes + "/readyz")
	if err != nil {
		return false
	}
	_ = answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

func (i Identity) MustSetUp(t *testing.T) {
	t.Helper()
	if _, stderr, code := Command(t, nil, "setup", "--config", i.File); code != 0 {
		t.Fatalf("setup: exit code %d, %s", code, stderr)
	}
}
