package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testbinary"
)

// A Process is something that a test started. It is killed when the test ends, and its output printed if that failed.
type Process struct {
	t      *testing.T
	Name   string
	Cmd    *exec.Cmd // nil in virtual time
	send   func(os.Signal) error
	exited <-chan struct{} // closed when it has ended
	code   func() int      // its exit code, once it has

	Stdout, Stderr *output
}

type output = testbinary.Output

// Start runs cmd. Its environment is the test's, without the variables that lead to some other agent or collector, and extra.
func Start(t *testing.T, name string, cmd *exec.Cmd, extra ...string) *Process {
	t.Helper()
	needsRealTime(t, name)
	// Dev agents are found through TMPDIR. Processes share one only where a test says so.
	cmd.Env = Environment(append([]string{"TMPDIR=" + TempDir(t)}, extra...)...)
	p := testbinary.Start(t, name, cmd)
	return &Process{t: t, Name: name, Cmd: cmd, send: p.Signal, exited: p.Done(), code: p.ExitCode, Stdout: &p.Stdout, Stderr: &p.Stderr}
}

func Environment(extra ...string) []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "FAIRLEAD_") && !strings.HasPrefix(e, "OTEL_") {
			env = append(env, e)
		}
	}
	env = append(env, "TMPDIR="+filepath.Dir(Fairlead)) // so that no test finds a developer's dev agent
	return append(env, extra...)
}

func Tail(text string) string { return testbinary.Tail(text) }

func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.send(s); err != nil {
		p.t.Fatalf("%s: %v: %v", p.Name, s, err)
	}
	if s != syscall.SIGCONT && s != syscall.SIGHUP {
		LogFault(p.t, s.String(), p.Name)
	}
}

// Kill is a kill -9, and waits until the process is gone.
func (p *Process) Kill() {
	if p.Running() {
		LogFault(p.t, "kill -9", p.Name)
	}
	p.End()
}

// End ends it, if it still runs, and waits until it is gone.
func (p *Process) End() {
	if !p.Running() {
		return
	}
	if err := p.send(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Fatalf("%s: %v", p.Name, err)
	}
	<-p.exited
}

// Wait waits until it ends and returns the exit code.
func (p *Process) Wait(within time.Duration) int {
	p.t.Helper()
	select {
	case <-p.exited:
		return p.code()
	case <-time.After(within):
		p.t.Fatalf("%s still runs after %v", p.Name, within)
		return -1
	}
}

// Running reports whether it has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}
