package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"time"

	"github.com/fairlead/fairlead/client"
)

// ErrCommand is returned by New when the command cannot be found or may not be executed.
var ErrCommand = errors.New("worker: the command cannot be run")

// Runner runs a command for each job. Create it with [New], and pass its Handle method to client.Work.
type Runner struct {
	path           string
	command        []string
	stdout, stderr io.Writer
	killed         context.Context
	grace          time.Duration // the time between SIGTERM and SIGKILL

	mu      sync.Mutex
	summary Summary
}

// Summary counts the jobs that a [Runner] has handled, by how their commands ended.
type Summary struct {
	Acked   int // exited with 0
	Nacked  int // failed
	Lost    int // were terminated because their jobs were revoked
	Killed  int // were killed, and their jobs returned to the queue
	Snoozed int // asked to run again later
}

// String formats the counts as the line that "fairlead work" prints when it exits.
func (s Summary) String() string {
	all, noun := s.Acked+s.Nacked+s.Lost+s.Killed+s.Snoozed, "jobs"
	if all == 1 {
		noun = "job"
	}
	line := fmt.Sprintf("%d %s: %d acked, %d nacked, %d lost, %d killed", all, noun, s.Acked, s.Nacked, s.Lost, s.Killed)
	if s.Snoozed > 0 {
		line += fmt.Sprintf(", %d snoozed", s.Snoozed)
	}
	return line
}

// New returns a Runner for command, which is a program's name followed by its arguments. All commands write to stdout
// and stderr, so both must be safe for concurrent use. When the context killed ends, running commands are killed, and
// their jobs return to the queue.
func New(killed context.Context, command []string, stdout, stderr io.Writer) (*Runner, error) {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	return &Runner{path: path, command: command, stdout: stdout, stderr: stderr, killed: killed, grace: termGrace}, nil
}

// Handle runs the command for job m, counts the outcome in the summary, and returns the job's result. A nil result
// acknowledges the job.
func (r *Runner) Handle(ctx context.Context, m *client.Message) error {
	report, err := openReport(m, r.stderr)
	if err != nil {
		return fmt.Errorf("it could not be started: %w", err)
	}
	err = report.close(r.execute(ctx, m, report.pipe))
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		r.summary.Lost++
		return context.Cause(ctx)
	case err == nil:
		r.summary.Acked++
	case report.snoozed:
		r.summary.Snoozed++
	case r.killed.Err() != nil:
		r.summary.Killed++
		return client.RetryAfter(0, errors.New("its worker was stopped"))
	default:
		r.summary.Nacked++
	}
	return err
}

// Summary returns the counts of the jobs handled so far.
func (r *Runner) Summary() Summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.summary
}
