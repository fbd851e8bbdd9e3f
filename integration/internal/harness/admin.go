package harness

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// AdminCall sends a request to the admin socket and decodes the response into v. It returns the API's error if the
// status is not 200.
func (a *Agent) AdminCall(method, path, body string, v any) *api.Error {
	a.T.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: DialSocket(a.Admin)}}
	defer client.CloseIdleConnections()
	answer, text, err := a.Call(client, method, path, []byte(body))
	if err != nil {
		a.T.Fatalf("%s %s: %v", method, path, err)
	}
	if answer.StatusCode != http.StatusOK {
		return a.DecodeError(answer, text)
	}
	if err := json.Unmarshal(text, v); err != nil {
		a.T.Fatalf("%s %s: %v in %s", method, path, err, text)
	}
	return nil
}

// MustRun runs a fairlead command against the agent and returns its stdout. It fails the test unless the exit code is
// 0.
func (a *Agent) MustRun(args ...string) string {
	a.T.Helper()
	stdout, stderr, code := Command(a.T, a, args...)
	if code != 0 {
		a.T.Fatalf("fairlead %q: exit code %d: %s", args, code, stderr)
	}
	return stdout
}

// AdminClient returns the project's own client for the admin socket. The client is closed when the test ends.
func (a *Agent) AdminClient() *client.Client {
	c := ClientOf(a.Admin)
	a.T.Cleanup(c.Close)
	return c
}

// Reload replaces the first occurrence of old with new in the agent's configuration file, and sends SIGHUP. It waits
// until the agent logs the text says once more.
func (a *Agent) Reload(old, new, says string) {
	a.T.Helper()
	file := filepath.Join(a.Dir, "fairlead.yaml")
	text, err := os.ReadFile(file)
	if err != nil {
		a.T.Fatal(err)
	}
	if !strings.Contains(string(text), old) {
		a.T.Fatalf("%q is not in the file", old)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), old, new, 1)), 0o600); err != nil {
		a.T.Fatal(err)
	}
	before := strings.Count(a.Stderr.String(), says)
	a.Signal(syscall.SIGHUP)
	Eventually(a.T, "the log says "+says, Timeout, func() bool { return strings.Count(a.Stderr.String(), says) > before })
}

// AdminQueueCall sends a request to the admin socket, with a path below the queue "jobs", and returns the decoded
// response. It fails the test unless the response has the given status.
func AdminQueueCall[T any](a *Agent, status int, method, path, body string) (v T) {
	a.T.Helper()
	answer, text, err := a.Call(NewAgent(a.T, a.Dir, a.Admin).HTTP, method, "/v1/queues/jobs"+path, []byte(body))
	if err != nil || answer.StatusCode != status || json.Unmarshal(text, &v) != nil {
		a.T.Fatalf("%s %s: %v, %s; want status %d", method, path, err, text, status)
	}
	return v
}
