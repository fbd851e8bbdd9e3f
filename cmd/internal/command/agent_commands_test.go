package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/testport"
)

// writeConfig writes a file, with sockets in its own folder.
func writeConfig(t *testing.T, text string) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "fairlead.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, text, dir+"/agent.sock"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const goodConfig = `
agent: {drain_timeout: 20s}
nats: {url: "nats://127.0.0.1:4222"}
listen: {socket: %s}
queues: [{name: orders}]
capsules: [{name: primary, queues: [orders]}]
`

// runInBackground runs a command line until the agent has started.
func (s *shell) runInBackground(args ...string) <-chan int {
	s.t.Helper()
	code := make(chan int, 1)
	go func() { code <- s.run(args...) }()
	waitFor(s.t, "the start", func() bool { return strings.Contains(s.agents.log(), "start") || len(code) > 0 })
	return code
}

func TestRunDrainsOnASignal(t *testing.T) {
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		s := newShell(t, nil)
		code := s.runInBackground("run", "--config", writeConfig(t, goodConfig), "--no-setup")
		s.signals <- signal
		if got := <-code; got != 0 || s.agents.log() != "new(no-setup) start drain stop" {
			t.Errorf("%v: exit code %d, %s\n%s", signal, got, s.agents.log(), s.errs.String())
		}
	}
}

func TestASecondSignalStopsAtOnce(t *testing.T) {
	s := newShell(t, nil)
	s.agents.slowDrain = true
	pass := s.stopClock()
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	s.waitForSocket()
	s.signals <- syscall.SIGTERM
	waitFor(t, "the drain", func() bool { return strings.HasSuffix(s.agents.log(), "drain") })
	s.signals <- syscall.SIGHUP
	s.signals <- syscall.SIGTERM // a duplicate, as timeout(1) sends it, is not a second request
	select {
	case got := <-code:
		t.Fatalf("exit code %d: it did not drain", got)
	case <-time.After(2 * duplicateSignalWindow):
	}
	pass(duplicateSignalWindow)
	s.signals <- syscall.SIGTERM
	if got := <-code; got != exitFailure || s.agents.log() != "new start drain stop" {
		t.Errorf("exit code %d, %s", got, s.agents.log())
	}
	if !strings.Contains(s.errs.String(), "fairlead: a second signal stopped the agent") {
		t.Errorf("stderr: %s", s.errs.String())
	}
}

// waitForSocket waits until the agent's socket is there.
func (s *shell) waitForSocket() {
	s.t.Helper()
	waitFor(s.t, "the socket", func() bool {
		s.agents.mu.Lock()
		defer s.agents.mu.Unlock()
		_, err := os.Stat(s.agents.last.cfg.Listen.Socket)
		return err == nil
	})
}

func TestADrainThatTakesTooLongIsNoFailure(t *testing.T) {
	s := newShell(t, nil)
	s.agents.drainErr = errTest
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	s.waitForSocket()
	s.signals <- syscall.SIGTERM
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
	if !strings.Contains(s.errs.String(), "the drain did not finish; the remaining jobs return to their queues") {
		t.Errorf("stderr: %s", s.errs.String())
	}
}

func TestASignalEndsAStartThatHangs(t *testing.T) {
	s := newShell(t, nil)
	s.agents.slowStart = true
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	s.signals <- syscall.SIGTERM
	if got := <-code; got != 0 || s.agents.log() != "new start stop" {
		t.Errorf("exit code %d, %s", got, s.agents.log())
	}
}

func TestRunFails(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*fakeAgents)
		code   int
	}{
		"no broker": {func(f *fakeAgents) { f.startErr = fmt.Errorf("agent: %w", agent.ErrBroker) }, exitUnavailable},
		"else":      {func(f *fakeAgents) { f.startErr = errTest }, exitFailure},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t, nil)
			row.change(s.agents)
			s.mustRun(row.code, "run", "--config", writeConfig(t, goodConfig))
			if !strings.HasPrefix(s.errs.String(), "fairlead: ") {
				t.Errorf("stderr: %s", s.errs.String())
			}
		})
	}
}

func TestAnAgentThatEndsByItself(t *testing.T) {
	s := newShell(t, nil)
	code := s.runInBackground("run", "--config", writeConfig(t, goodConfig))
	s.waitForSocket()
	s.agents.last.err = errTest
	close(s.agents.last.done)
	if got := <-code; got != exitFailure || s.agents.log() != "new start stop" || !strings.Contains(s.errs.String(), "something broke") {
		t.Errorf("exit code %d, %s\n%s", got, s.agents.log(), s.errs.String())
	}
}

func TestReload(t *testing.T) {
	s := newShell(t, nil)
	path := writeConfig(t, goodConfig)
	code := s.runInBackground("run", "--config", path)
	s.waitForSocket()
	id := s.agents.last.cfg.Agent.ID
	s.signals <- syscall.SIGHUP
	waitFor(t, "the reload", func() bool { return strings.Contains(s.errs.String(), "reloaded") })
	if want := "new start reload(" + id + ")"; s.agents.log() != want {
		t.Errorf("%s, want %s: the made-up id has to stay", s.agents.log(), want)
	}
	if err := os.WriteFile(path, []byte("queues: 3"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.signals <- syscall.SIGHUP
	waitFor(t, "the refusal", func() bool { return strings.Contains(s.errs.String(), "the old configuration still applies") })
	s.signals <- syscall.SIGTERM
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
}

func TestBadConfigurationIs78(t *testing.T) {
	bad := writeConfig(t, "nats: {url: x, urll: y}\nlisten: {socket: %s}\nqueues: [{name: 'a b', priority_levels: 0}]\n")
	for _, args := range [][]string{
		{"run", "--config", bad}, {"validate", "--config", bad}, {"setup", "--config", bad}, {"validate", "--config", bad + ".none"},
		{"run", "--config", filepath.Dir(bad)},
	} {
		s := newShell(t, nil)
		s.mustRun(exitConfig, args...)
		errs := s.errs.String()
		if !strings.HasPrefix(errs, "fairlead: bad configuration, ") || !regexp.MustCompile(`(?m)^/.+:\d+:\d+: `).MatchString(errs) {
			t.Errorf("%v: %s", args, errs)
		}
	}
}

func TestValidateWarns(t *testing.T) {
	s := newShell(t, nil)
	s.agents.warnings = []string{"queue orders: another definition is in force"}
	out := s.mustRun(0, "validate", "--config", writeConfig(t, goodConfig), "--connect")
	if errs := s.errs.String(); errs != "fairlead: warning: queue orders: another definition is in force\n" || !strings.Contains(out, "is valid") {
		t.Errorf("%s, stderr: %s", out, errs)
	}
}

func TestValidate(t *testing.T) {
	s := newShell(t, nil)
	path := writeConfig(t, goodConfig)
	if out := s.mustRun(0, "validate", "--config", path); out != path+" is valid: 1 queue, 1 capsule\n" || s.agents.log() != "" {
		t.Errorf("%s, %s", out, s.agents.log())
	}
	s.mustRun(0, "validate", "--config", path, "--connect")
	s.agents.problems = []string{"queue orders: may not publish", "the bucket is missing"}
	out := s.mustRun(exitFailure, "validate", "--config", path, "--connect")
	if s.agents.log() != "check check" || s.errs.String() != "fairlead: queue orders: may not publish\nfairlead: the bucket is missing\n" || out != "" {
		t.Errorf("%s, %s, %s", s.agents.log(), s.errs.String(), out)
	}
	embedded := writeConfig(t, strings.Replace(goodConfig, `url: "nats://127.0.0.1:4222"`, "embedded: {store_dir: /nowhere}", 1))
	s.mustRun(0, "validate", "--config", embedded, "--connect")
	if s.agents.log() != "check check" {
		t.Error("an embedded server was checked: that would start it")
	}
	s.mustRun(exitUsage, "setup", "--config", embedded)
	s.agents.checkErr = agent.ErrBroker
	s.mustRun(exitUnavailable, "validate", "--config", path, "--connect")
	short := writeConfig(t, strings.Replace(goodConfig, "capsules: [{name: primary, queues: [orders]}]", "", 1))
	if out := s.mustRun(0, "validate", "--config", short); out != short+" is valid: 1 queue, 1 capsule\n" || s.errs.String() != "" {
		t.Errorf("%s, stderr: %s", out, s.errs.String())
	}
	odd := writeConfig(t, strings.Replace(goodConfig, "name: orders", "name: orders, dead_letters: {evicted: true}", 1))
	s.mustRun(0, "validate", "--config", odd)
	if !strings.HasPrefix(s.errs.String(), "fairlead: warning: "+odd+":") {
		t.Errorf("stderr: %s", s.errs.String())
	}
}

func TestSetup(t *testing.T) {
	s := newShell(t, nil)
	path := writeConfig(t, goodConfig)
	if out := s.mustRun(0, "setup", "--config", path); out != path+": 1 queue set up\n" || s.agents.log() != "setup" {
		t.Errorf("%s, %s", out, s.agents.log())
	}
	s.mustRun(exitUsage, "setup", "--config", path, "--recreate", "odres")
	s.agents.setupErr = agent.ErrBroker
	s.mustRun(exitUnavailable, "setup", "--config", path)
}

func TestDevSaysWhatToTypeAndLeavesNothing(t *testing.T) {
	s := newShell(t, nil)
	code := s.runInBackground("run", "--dev", "--listen", "127.0.0.1:4222")
	waitFor(t, "the welcome", func() bool { return strings.Contains(s.out.String(), "/v1/settle\n") })
	out := s.out.String()
	match := regexp.MustCompile(`^FAIRLEAD_SOCKET=unix://(/\S+)\n`).FindStringSubmatch(out)
	if match == nil {
		t.Fatalf("the first line of\n%s", out)
	}
	for _, want := range []string{"export FAIRLEAD_SOCKET=unix://" + match[1], "curl --unix-socket " + match[1], " publish default ", "nats -s nats://127.0.0.1:4222 pub"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if got := s.agents.last.cfg.NATS.Embedded.Listen; got != "127.0.0.1:4222" {
		t.Errorf("listen %q", got)
	}
	// The lines that it says to type work.
	t.Setenv("FAIRLEAD_SOCKET", "")
	other := newShell(t, nil)
	other.env["FAIRLEAD_SOCKET"] = "unix://" + match[1]
	other.mustRun(0, "publish", "default", "--priority", "high", "--key", "globex", "an order")
	if got := other.mustRun(0, "pull", "default", "--max", "10", "--ack"); !strings.Contains(got, "an order") {
		t.Errorf("pull: %s", got)
	}
	s.signals <- syscall.SIGTERM
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
	if _, err := os.Stat(filepath.Dir(match[1])); !os.IsNotExist(err) {
		t.Errorf("the folder: %v", err)
	}
}

func TestDemo(t *testing.T) {
	s := newShell(t, nil)
	if out := s.mustRun(0, "demo"); !strings.Contains(out, "0 inversions") {
		t.Errorf("demo:\n%s", out)
	}
	if log := s.agents.log(); !strings.HasSuffix(log, "start stop") {
		t.Errorf("agents: %s", log)
	}
	if _, err := os.Stat(filepath.Dir(s.agents.last.cfg.Listen.Socket)); !os.IsNotExist(err) {
		t.Errorf("the folder: %v", err)
	}
	s.agents.startErr = agent.ErrBroker
	s.mustRun(exitUnavailable, "demo")
}

// A dev agent shows its dashboard, and says where: at the usual address, or at a free port of loopback when that is taken; or
// none, when that is asked for.
func TestDevSaysWhereItsDashboardIs(t *testing.T) {
	testport.Occupy(t, config.DefaultDashboardHTTP)
	for _, c := range []struct {
		args    []string
		address string
	}{
		{[]string{"run", "--dev"}, "127.0.0.1:0"},
		{[]string{"run", "--dev", "--no-dashboard"}, ""},
	} {
		s := newShell(t, nil)
		code := s.runInBackground(c.args...)
		waitFor(t, "the welcome", func() bool { return strings.Contains(s.out.String(), "/v1/settle\n") })
		if got := s.agents.last.cfg.Listen.DashboardHTTP; got != c.address {
			t.Errorf("%v: address %q, want %q", c.args, got, c.address)
		}
		if !s.agents.last.cfg.Dashboard.Anonymous {
			t.Errorf("%v: the dashboard needs a sign-in", c.args)
		}
		if said := strings.Contains(s.out.String(), "Its dashboard is at http://"+c.address+"/\n"); said != (c.address != "") || c.address == "" && strings.Contains(s.out.String(), "dashboard") {
			t.Errorf("%v:\n%s", c.args, s.out.String())
		}
		s.signals <- syscall.SIGTERM
		<-code
	}
}

// A dev agent whose terminal was closed gets SIGHUP, and has no file to read again.
func TestDevEndsWithItsTerminal(t *testing.T) {
	s := newShell(t, nil)
	code := s.runInBackground("run", "--dev")
	waitFor(t, "the welcome", func() bool { return strings.Contains(s.out.String(), "/v1/settle\n") })
	s.signals <- syscall.SIGHUP
	if got := <-code; got != 0 || !strings.HasSuffix(s.agents.log(), "drain stop") {
		t.Errorf("exit code %d, %s", got, s.agents.log())
	}
	if dir := filepath.Dir(s.agents.last.cfg.Listen.Socket); dir == "" || exists(dir) {
		t.Errorf("%s is left", dir)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
