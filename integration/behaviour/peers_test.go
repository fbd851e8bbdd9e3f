//go:build long && linux

package behaviour

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The web app publishes, the worker pulls, and neither can do what the other does; somebody else can only look at counts.
func TestUsersDoWhatTheyMay(t *testing.T) {
	harness.Parallel(t)
	if os.Getuid() != 0 {
		harness.SkipUnlessCI(t, "only root can be several users")
	}
	const web, worker, stranger, outsider = 12001, 12002, 12003, 12004
	dir := harness.TempDir(t)
	a := harness.NewAgent(t, dir, filepath.Join(dir, "agent.sock"))
	file := filepath.Join(dir, "fairlead.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, `nats: {embedded: {store_dir: %s}}
listen: {socket: %s, mode: "0666", probes_http: "", dashboard_http: "", allow_uids: [0, %d, %d, %d], publish_uids: [0, %d]}
queues: [{name: jobs, limits: {max_schedules_per_key: 1}}]
capsules: [{name: work, queues: [jobs], allow_gids: [%d]}]
`, filepath.Join(dir, "jetstream"), a.Socket, web, worker, stranger, web, worker), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	a.Process = harness.Start(t, "agent", exec.Command(harness.Fairlead, "run", "--config", file))
	a.AwaitSocket()

	const publish, next, peek, status = "POST /v1/queues/jobs/messages", "POST /v1/capsules/work/next", "GET /v1/queues/jobs/peek", "GET /v1/queues/jobs"
	as := func(user uint32, call string) (code, body string) {
		t.Helper()
		method, path, _ := strings.Cut(call, " ")
		c := exec.Command("curl", "-sS", "--unix-socket", a.Socket, "-X", method, "-w", "\n%{http_code}", "http://agent"+path)
		if call == publish {
			c.Args = append(c.Args, "-d", "hello")
		}
		c.Dir = "/"
		c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("curl as %d: %v %s", user, err, out)
		}
		cut := strings.LastIndexByte(string(out), '\n')
		return string(out[cut+1:]), string(out[:cut])
	}
	for _, c := range []struct {
		user       uint32
		call, code string
		says       string
	}{
		{web, publish, "201", ""}, {web, peek, "403", "allow_gids of capsule work"}, {web, next, "403", "allow_gids of capsule work"},
		{worker, peek, "200", "hello"}, {worker, publish, "403", "publish_uids"}, {worker, next, "200", "hello"},
		{stranger, status, "200", ""}, {stranger, publish, "403", "12003"}, {stranger, next, "403", "12003"},
		{outsider, status, "403", "listen.allow_uids"},
	} {
		if code, body := as(c.user, c.call); code != c.code || !strings.Contains(body, c.says) {
			t.Errorf("%d, %s: %s %s, want %s and %q", c.user, c.call, code, body, c.code, c.says)
		}
	}

	// A schedule's payload and application headers are those of its jobs, so they are for those who may pull.
	a.SetSchedule("", "sync", "secret", api.HeaderCron, "@yearly", api.HeaderPrefix+"Token", "secret", "Tracestate", "a=secret", api.HeaderKind, "export")
	for _, call := range []string{"GET /v1/queues/jobs/schedules", "GET /v1/queues/jobs/schedules/sync"} {
		if code, body := as(web, call); code != "200" || strings.Contains(body, "secret") || !strings.Contains(body, `"fairlead-kind":"export"`) {
			t.Errorf("%s: %s %s", call, code, body)
		}
	}
	var shown api.Schedule
	a.AdminCall("GET", "/v1/queues/jobs/schedules/sync", "", &shown)
	harness.Equal(t, "what an operator sees", shown.Options["fairlead-header-token"], "secret")
}
