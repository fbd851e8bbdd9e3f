package command

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheNATSServerAnswersWithoutStarting(t *testing.T) {
	good, bad := filepath.Join(t.TempDir(), "good.conf"), filepath.Join(t.TempDir(), "bad.conf")
	moved := filepath.Join(t.TempDir(), "moved.conf")
	for file, text := range map[string]string{moved: "listen: 127.0.0.2:4222", good: "listen: 127.0.0.1:-1", bad: "lisen: 127.0.0.1:-1"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, x := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--version"}, 0, "nats-server: v2."},
		{[]string{"-h"}, 0, "fairlead nats-server -c"},
		{[]string{"-c", good, "-t"}, 0, "good.conf is valid"},
		{[]string{"-c", bad, "-t"}, exitUsage, `unknown field "lisen"`},
		{[]string{"-c", good, "-t", "--test_reload", good}, 0, "good.conf can be reloaded"},
		{[]string{"-c", good, "-t", "--test_reload", moved}, 3, "not supported"},
		{[]string{"-c", good, "-t", "--test_reload", bad}, exitFailure, `unknown field "lisen"`},
		{[]string{"--signal", "nothing"}, exitFailure, `unknown signal "nothing"`},
		{[]string{"--signal", "nothing", "--version"}, 0, "nats-server: v2."},
		{[]string{"--nothing"}, exitUsage, "not defined: -nothing"},
	} {
		s := newShell(t, nil)
		if got := s.mustRun(x.code, append([]string{"nats-server"}, x.args...)...) + s.errs.String(); !strings.Contains(got, x.want) {
			t.Errorf("%v prints %q, which lacks %q", x.args, got, x.want)
		}
	}
}

func TestTheHealthOfANATSServer(t *testing.T) {
	for status, code := range map[int]int{http.StatusOK: 0, http.StatusServiceUnavailable: exitUnavailable} {
		monitor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/healthz" {
				t.Errorf("the path is %s", r.URL.Path)
			}
			w.WriteHeader(status)
		}))
		address := monitor.Listener.Addr().String()
		newShell(t, nil).mustRun(code, "health", "--nats-monitor", address)
		newShell(t, nil).mustRun(exitUsage, "health", "--nats-monitor", monitor.URL)
		newShell(t, nil).mustRun(exitUsage, "health", "--nats-monitor", address, "--socket", "/none.sock")
		monitor.Close()
	}
}
