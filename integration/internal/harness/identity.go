package harness

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// An Identity is a configuration file with which an agent signs in to NATS as one user, together with that agent's
// folder and addresses.
type Identity struct{ Dir, File, socket, Probes string }

// NewUserIdentity writes a configuration file that signs in to the server at url as user, with the user's name as the
// password. The text rest is appended to the file.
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

// Write writes a file into the identity's folder.
func (i Identity) Write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(i.Dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Run starts the agent with --no-setup, so that it creates no streams, and waits until its socket answers.
func (i Identity) Run(t *testing.T) *Agent {
	t.Helper()
	a := NewAgent(t, i.Dir, i.socket)
	a.Process = Start(t, "agent", exec.Command(Fairlead, "run", "--config", i.File, "--no-setup"))
	a.AwaitSocket()
	return a
}

// RunWithSetup starts an agent that creates its own streams, and waits until it is ready.
func (i Identity) RunWithSetup(t *testing.T) *Agent {
	t.Helper()
	a := NewAgent(t, i.Dir, i.socket)
	a.Process = Start(t, "agent", exec.Command(Fairlead, "run", "--config", i.File))
	a.AwaitSocket()
	Eventually(t, "the agent is ready", Timeout, i.IsReady)
	return a
}

// IsReady reports whether the agent's /readyz answers with 200.
func (i Identity) IsReady() bool {
	answer, err := http.Get("http://" + i.Probes + "/readyz")
	if err != nil {
		return false
	}
	_ = answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// MustSetUp runs "fairlead setup" with the identity's file, and fails the test if the command fails.
func (i Identity) MustSetUp(t *testing.T) {
	t.Helper()
	if _, stderr, code := Command(t, nil, "setup", "--config", i.File); code != 0 {
		t.Fatalf("setup: exit code %d, %s", code, stderr)
	}
}
