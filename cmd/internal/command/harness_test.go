package command

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/config"
)

// A connection that net/http closes is waited for, by a goroutine of its own, for half a second.
func TestMain(m *testing.M) {
	// With a temporary folder of their own, the tests neither find a developer's dev agent nor are found by its clients.
	dir, err := os.MkdirTemp("", "")
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}
	if err != nil {
		panic(err)
	}
	exit := goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(dir)
		os.Exit(code)
	})
	goleak.VerifyTestMain(m, exit, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// shell runs command lines in a test.
type shell struct {
	t       *testing.T
	app     *app
	out     safeBuffer
	errs    safeBuffer
	env     map[string]string
	signals chan os.Signal
	agents  *fakeAgents
}

// newShell returns a shell whose FAIRLEAD_SOCKET is that of agent; nil: of nobody.
func newShell(t *testing.T, agent *clienttest.Agent) *shell {
	t.Helper()
	s := &shell{t: t, env: map[string]string{"FAIRLEAD_SOCKET": filepath.Join(t.TempDir(), "none")}, signals: make(chan os.Signal, 4), agents: &fakeAgents{}}
	if agent != nil {
		s.env["FAIRLEAD_SOCKET"] = "unix://" + agent.Socket
		s.env["FAIRLEAD_ADMIN_SOCKET"] = agent.Socket
	}
	s.app = &app{
		stdin: strings.NewReader(""), stdout: &s.out, stderr: &s.errs,
		lookup:    func(name string) (string, bool) { v, ok := s.env[name]; return v, ok },
		subscribe: func() (<-chan os.Signal, func()) { return s.signals, func() {} },
		now:       time.Now,
		agents:    agentFuncs{new: s.agents.create, setup: s.agents.setup, check: s.agents.check},
	}
	return s
}

// stopClock makes all signals come at the same moment. The function that it returns lets time pass, behind those sent so far.
func (s *shell) stopClock() (pass func(time.Duration)) {
	var passed atomic.Int64
	began := time.Now()
	s.app.now = func() time.Time { return began.Add(time.Duration(passed.Load())) }
	return func(d time.Duration) {
		s.signals <- syscall.SIGHUP // it is taken when the others have been dealt with
		waitFor(s.t, "the signals", func() bool { return len(s.signals) == 0 })
		passed.Add(int64(d))
	}
}

// run runs one command line and returns its exit code.
func (s *shell) run(args ...string) int {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	s.app.started, s.app.logBuffer = false, nil
	return s.app.run(ctx, args)
}

// mustRun runs one command line that has to end with code, and returns stdout.
func (s *shell) mustRun(code int, args ...string) string {
	s.t.Helper()
	s.out.reset()
	s.errs.reset()
	if got := s.run(args...); got != code {
		s.t.Fatalf("fairlead %s: exit code %d, want %d\nstdout: %s\nstderr: %s", strings.Join(args, " "), got, code, s.out.String(), s.errs.String())
	}
	return s.out.String()
}

// safeBuffer is a buffer for several goroutines.
type safeBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func (b *safeBuffer) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buf.Reset()
}

// fakeAgents builds agents in memory and notes what was asked of them.
type fakeAgents struct {
	startErr, drainErr, setupErr, checkErr, reloadErr error
	problems, warnings                                []string
	slowStart, slowDrain                              bool // until their context ends

	mu    sync.Mutex
	calls []string
	last  *fakeAgent
}

func (f *fakeAgents) record(call string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, call)
}

func (f *fakeAgents) log() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.calls, " ")
}

func (f *fakeAgents) create(cfg *config.Config, o agent.Options) instance {
	call := "new"
	if o.NoSetup {
		call += "(no-setup)"
	}
	f.record(call)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = &fakeAgent{f: f, cfg: cfg, done: make(chan struct{})}
	return f.last
}

func (f *fakeAgents) setup(context.Context, *config.Config, hclog.Logger, []string) error {
	f.record("setup")
	return f.setupErr
}

func (f *fakeAgents) check(context.Context, *config.Config) (problems, warnings []string, err error) {
	f.record("check")
	return f.problems, f.warnings, f.checkErr
}

type fakeAgent struct {
	f    *fakeAgents
	cfg  *config.Config
	mem  *clienttest.Agent
	done chan struct{}
	err  error

	processorsAtStart int
}

func (a *fakeAgent) Start(ctx context.Context) error {
	a.processorsAtStart = runtime.GOMAXPROCS(0)
	a.f.record("start")
	if a.f.slowStart {
		<-ctx.Done()
		return ctx.Err()
	}
	if a.f.startErr != nil {
		return a.f.startErr
	}
	var err error
	a.mem, err = clienttest.Start(a.cfg.Listen.Socket)
	return err
}

func (a *fakeAgent) DrainToStop(ctx context.Context, cause agent.StopCause) error {
	if cause == agent.StopOnFailure {
		return nil
	}
	a.f.record("drain")
	if a.f.slowDrain {
		<-ctx.Done()
		return ctx.Err()
	}
	return a.f.drainErr
}

func (a *fakeAgent) Stop(context.Context) error {
	a.f.record("stop")
	if a.mem != nil {
		a.mem.Stop()
	}
	return nil
}

func (a *fakeAgent) Ready() error { return nil }

func (a *fakeAgent) RefusedReload(error) {}

func (a *fakeAgent) Reload(cfg *config.Config) error {
	a.f.record("reload(" + cfg.Agent.ID + ")")
	return a.f.reloadErr
}

func (a *fakeAgent) Done() <-chan struct{} { return a.done }
func (a *fakeAgent) Err() error            { return a.err }

func (a *fakeAgent) DashboardURL() string {
	if a.cfg.Listen.DashboardHTTP == "" {
		return ""
	}
	return "http://" + a.cfg.Listen.DashboardHTTP + "/"
}

var errTest = errors.New("something broke")

// waitFor waits for what only output can tell.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for tick := time.NewTicker(2 * time.Millisecond); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("waited too long for %s", what)
		}
	}
}
