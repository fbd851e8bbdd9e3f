package worker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/fairlead/fairlead/client"
)

// ErrCommand is returned by New when the command cannot be found or may not be executed.
var ErrCommand = errors.New("worker: the command cannot be run")

// Runner runs a command for each job. Create it with [New].
type Runner struct {
	path           string
	command        []string
	stdout, stderr io.Writer
	grace          time.Duration // the time between SIGTERM and SIGKILL
	tally
}

// New returns a Runner for command, which is a program's name followed by its arguments. All commands write to stdout
// and stderr, so both must be safe for concurrent use. When the context killed ends, running commands are killed, and
// their jobs return to the queue.
func New(killed context.Context, command []string, stdout, stderr io.Writer) (*Runner, error) {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	return &Runner{path: path, command: command, stdout: stdout, stderr: stderr, grace: termGrace, tally: tally{killed: killed}}, nil
}

// Work is client.Work with r as the handler.
func (r *Runner) Work(ctx context.Context, c *client.Client, capsule string, concurrency int, options ...client.Option) error {
	return c.Work(ctx, capsule, concurrency, r.Handle, append(options, client.AbandonAfter(abandonAfter))...)
}

// Handle runs the command for job m, counts the outcome in the summary, and returns the job's result. A nil result
// acknowledges the job.
func (r *Runner) Handle(ctx context.Context, m *client.Message) error {
	report, err := openReport(m, r.stderr)
	if err != nil {
		return fmt.Errorf("it could not be started: %w", err)
	}
	return r.count(ctx, report.close(r.execute(ctx, m, report.pipe)))
}
