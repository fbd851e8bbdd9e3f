package command

import (
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestStatusFailsOnAWarningOnlyIfAsked(t *testing.T) {
	for name, c := range map[string]struct {
		status api.AgentStatus
		code   int
		says   string
	}{
		"no warning":        {api.AgentStatus{}, 0, ""},
		"two warnings":      {api.AgentStatus{Warnings: []string{"one", "two"}}, exitFailure, "fairlead: the agent has 2 warnings:\n  one\n  two\n"},
		"a failing capsule": {api.AgentStatus{Capsules: []api.CapsuleStatus{{Name: "mail", Failing: true}}}, exitFailure, "capsule mail"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t, nil)
			s.mustRun(exitUnavailable, "status", "--fail-on-warning")
			s.env["FAIRLEAD_SOCKET"] = serveStatus(t, &c.status)
			s.mustRun(0, "status")
			s.mustRun(c.code, "status", "--fail-on-warning")
			if out := s.mustRun(c.code, "status", "--fail-on-warning", "-o", "json"); !json.Valid([]byte(out)) {
				t.Errorf("the output is not JSON: %s", out)
			}
			if said := s.errs.String(); !strings.Contains(said, c.says) {
				t.Errorf("stderr has %q, want %q", said, c.says)
			}
		})
	}
}

// serveStatus answers every request with status, and returns the path of its socket.
func serveStatus(t *testing.T, status *api.AgentStatus) string {
	t.Helper()
	dir, remove, err := newApp().makeTempDir()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(remove)
	l, err := net.Listen("unix", filepath.Join(dir, "agent.sock"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(status) })}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}
