package command

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// These tests run commands with the agent itself, in this process.

func realShell(t *testing.T) *shell {
	t.Helper()
	s := newShell(t, nil)
	s.app.agents = realAgentFuncs
	return s
}

func TestDemoOnTheRealAgent(t *testing.T) {
	s := realShell(t)
	if out := s.mustRun(0, "demo"); !strings.Contains(out, "0 inversions") {
		t.Errorf("demo:\n%s", out)
	}
	for _, pull := range []string{"1", "2", "8", "64"} {
		out := s.mustRun(0, "demo", "--weights", "3:1", "--pull", pull)
		if !strings.HasSuffix(out, "exact: every window of 4 has 3:1\n") {
			t.Errorf("pull %s:\n%s", pull, out)
		}
	}
	if out := s.mustRun(0, "demo", "--weights", "7:5", "--messages", "240"); !strings.HasSuffix(out, "exact: every window of 12 has 7:5\n") {
		t.Errorf("7:5:\n%s", out)
	}
}

func TestADayWithTheRealAgent(t *testing.T) {
	agent := realShell(t)
	code := make(chan int, 1)
	go func() { code <- agent.run("run", "--dev") }()
	waitFor(t, "the welcome", func() bool { return strings.Contains(agent.out.String(), "/v1/settle\n") || len(code) > 0 })
	match := regexp.MustCompile(`^FAIRLEAD_SOCKET=(unix://(/\S+))\n`).FindStringSubmatch(agent.out.String())
	if match == nil {
		t.Fatalf("stdout: %s\nstderr: %s", agent.out.String(), agent.errs.String())
	}
	s := realShell(t)
	s.env["FAIRLEAD_SOCKET"] = match[1]
	s.mustRun(0, "wait")
	s.mustRun(0, "health")
	s.mustRun(0, "publish", "default", "--priority", "low", "--key", "acme", "report")
	s.mustRun(0, "publish", "default", "--priority", "high", "--key", "globex", "--header", "Region=eu", "order")
	if out := s.mustRun(0, "queues", "default"); !strings.Contains(out, "queue default: 2 waiting, 0 in flight") || !strings.Contains(out, "globex") {
		t.Errorf("queues:\n%s", out)
	}
	if out := s.mustRun(0, "peek", "default"); !strings.Contains(out, "report") || !strings.Contains(out, "order") {
		t.Errorf("peek:\n%s", out)
	}
	var d api.Delivery
	if err := json.Unmarshal([]byte(s.mustRun(0, "pull", "default", "--ack")), &d); err != nil || *d.Data != "order" || d.Headers["region"] != "eu" {
		t.Errorf("%+v, %v", d, err)
	}
	if out := s.mustRun(0, "work", "default", "--exit-when-empty", "--", "sh", "-c", `cat; echo " $FAIRLEAD_PRIORITY $FAIRLEAD_KEY $FAIRLEAD_ATTEMPT"`); out != "report 2 acme 1\n" {
		t.Errorf("work: %s", out)
	}
	s.app.stdin = strings.NewReader(strings.Repeat("{\"data\":\"x\",\"key\":\"k\"}\n", 500) + "{\"data\":\"x\",\"priority\":9}\n")
	if out := s.mustRun(exitFailure, "publish", "default", "--batch", "-"); out != `{"stored":500,"duplicates":0,"failed":1}`+"\n" {
		t.Errorf("batch: %s", out)
	}
	if errs := s.errs.String(); !strings.HasPrefix(errs, "fairlead: line 501: priority_out_of_range") {
		t.Errorf("batch: %s", errs)
	}
	out := s.mustRun(0, "work", "default", "--concurrency", "4", "--max-messages", "20", "--", "true")
	if errs := s.errs.String(); out != "" || !strings.Contains(errs, "20 jobs: 20 acked, 0 nacked, 0 lost, 0 killed") {
		t.Errorf("work: %s", errs)
	}
	if out := s.mustRun(0, "status"); !strings.Contains(out, "active") || !strings.Contains(out, "embedded") {
		t.Errorf("status:\n%s", out)
	}
	if out := s.mustRun(0, "drain", "--admin-socket", filepath.Join(filepath.Dir(match[2]), "admin.sock")); out != "drained\n" {
		t.Errorf("drain: %s", out)
	}
	if out := s.mustRun(0, "health"); out != "healthy, draining\n" {
		t.Errorf("health: %s", out)
	}
	agent.signals <- syscall.SIGTERM
	if got := <-code; got != 0 {
		t.Errorf("exit code %d\n%s", got, agent.errs.String())
	}
	s.mustRun(exitUnavailable, "health")
}

func TestASecondAgentOnTheSameSocket(t *testing.T) {
	path := writeConfig(t, `
nats: {embedded: {store_dir: "${STORE}"}}
listen: {socket: %s, probes_http: "", dashboard_http: ""}
queues: [{name: orders}]
capsules: [{name: primary, queues: [orders]}]
`)
	t.Setenv("STORE", t.TempDir())
	first := realShell(t)
	first.env["FAIRLEAD_SOCKET"] = filepath.Join(filepath.Dir(path), "agent.sock")
	code := make(chan int, 1)
	go func() { code <- first.run("run", "--config", path) }()
	waiting := realShell(t)
	waiting.env["FAIRLEAD_SOCKET"] = first.env["FAIRLEAD_SOCKET"]
	if waiting.run("wait", "--timeout", "20s") != 0 {
		t.Fatalf("it does not start: exit code %d\n%s", <-code, first.errs.String())
	}
	second := realShell(t)
	second.mustRun(exitFailure, "run", "--config", path)
	if errs := second.errs.String(); !strings.Contains(errs, "fairlead: the app socket cannot be opened: ") {
		t.Errorf("stderr: %s", errs)
	}
	waiting.mustRun(0, "health") // the first is not disturbed
	first.signals <- syscall.SIGTERM
	if got := <-code; got != 0 {
		t.Errorf("exit code %d\n%s", got, first.errs.String())
	}
}
