package testbinary

import (
	"bytes"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"
)

// NoExtraCertificates is an environment entry for Node processes that do not use TLS. Where the variable is set, parsing
// the certificates takes most of Node's start.
const NoExtraCertificates = "NODE_EXTRA_CA_CERTS="

// AllowUnsynced is an environment entry that lets an agent use the servers of tests, which save the time for syncs.
const AllowUnsynced = "FAIRLEAD_ALLOW_UNSYNCED=1"

// A Process is a program that a test has started.
type Process struct {
	// Stdout and Stderr hold the process's output so far.
	Stdout, Stderr Output

	cmd  *exec.Cmd
	done chan struct{}
}

// Start starts cmd, and kills it when the test ends. If the test has failed, it logs the process's output, labelled
// with name.
func Start(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = &p.Stdout, &p.Stderr
	cmd.WaitDelay = 2 * time.Second // a descendant may keep the pipes open
	if err := Adopt(cmd).Start(); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // ExitCode tells the outcome
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%s: stdout\n%s\nstderr\n%s", name, Tail(p.Stdout.String()), Tail(p.Stderr.String()))
		}
	})
	return p
}

// Pid returns the process id.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Signal sends a signal. It returns os.ErrProcessDone if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Kill sends SIGKILL unless the process has ended, and waits until it is gone.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.done
}

// Done returns a channel that is closed when the process has ended and all its output has been read.
func (p *Process) Done() <-chan struct{} { return p.done }

// ExitCode waits for the process to end, and returns its exit code, or -1 if a signal ended it.
func (p *Process) ExitCode() int {
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// Output is a text buffer that is safe for concurrent reads and writes.
type Output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// String returns everything that was written so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Tail returns the last 8000 bytes of a log, to keep a failed test's output readable.
func Tail(text string) string {
	const most = 8000
	if len(text) > most {
		return "[…]" + text[len(text)-most:]
	}
	return text
}
