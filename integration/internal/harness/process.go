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

	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// A Process is a program that a test has started. It is killed when the test ends, and its output is logged if the test
// has failed.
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

// Start starts cmd under a name for logs. The process gets the variables of Environment, its own TMPDIR, and the
// NAME=value pairs in extra.
func Start(t *testing.T, name string, cmd *exec.Cmd, extra ...string) *Process {
	t.Helper()
	needsRealTime(t, name)
	// Dev agents are found through TMPDIR. Processes share one only where a test says so.
	cmd.Env = Environment(append([]string{"TMPDIR=" + TempDir(t)}, extra...)...)
	p := testbinary.Start(t, name, cmd)
	return &Process{t: t, Name: name, Cmd: cmd, send: p.Signal, exited: p.Done(), code: p.ExitCode, Stdout: &p.Stdout, Stderr: &p.Stderr}
}

// Environment returns the test's environment with the NAME=value pairs in extra. It leaves out the variables that could
// lead a process to another agent or trace collector.
func Environment(extra ...string) []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "FAIRLEAD_") && !strings.HasPrefix(e, "OTEL_") {
			env = append(env, e)
		}
	}
	env = append(env, "TMPDIR="+filepath.Dir(Fairlead)) // so that no test finds a developer's dev agent
	env = append(env, testbinary.NoExtraCertificates, testbinary.AllowUnsynced)
	return append(env, extra...)
}

// Tail shortens a log to its end, to keep a failed test's output readable.
func Tail(text string) string { return testbinary.Tail(text) }

// Signal sends s to the process. It logs every signal except SIGCONT and SIGHUP as an injected fault.
func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.send(s); err != nil {
		p.t.Fatalf("%s: %v: %v", p.Name, s, err)
	}
	if s != syscall.SIGCONT && s != syscall.SIGHUP {
		LogFault(p.t, s.String(), p.Name)
	}
}

// Kill sends SIGKILL, logs that as an injected fault, and waits until the process has exited.
func (p *Process) Kill() {
	if p.Running() {
		LogFault(p.t, "kill -9", p.Name)
	}
	p.End()
}

// End is like Kill, but logs no fault. It does nothing if the process has already exited.
func (p *Process) End() {
	if !p.Running() {
		return
	}
	if err := p.send(syscall.SIGKILL); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Fatalf("%s: %v", p.Name, err)
	}
	<-p.exited
}

// Wait waits for the process to exit, and returns its exit code. It fails the test if that takes longer than within.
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

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}
