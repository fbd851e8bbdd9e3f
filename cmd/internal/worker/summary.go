package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/base/workhook"
)

// Summary counts the jobs that a [Runner] or a [Poster] has handled, by how they ended.
type Summary struct {
	Acked   int // were done
	Nacked  int // failed
	Lost    int // were revoked
	Killed  int // were cut off by a kill, and returned to the queue
	Snoozed int // asked to run again later
	Unsent  int // returned to the queue, because the app was down
}

// String formats the counts as the line that "fairlead work" prints when it exits.
func (s Summary) String() string {
	all, noun := s.Acked+s.Nacked+s.Lost+s.Killed+s.Snoozed+s.Unsent, "jobs"
	if all == 1 {
		noun = "job"
	}
	line := fmt.Sprintf("%d %s: %d acked, %d nacked, %d lost, %d killed", all, noun, s.Acked, s.Nacked, s.Lost, s.Killed)
	if s.Snoozed > 0 {
		line += fmt.Sprintf(", %d snoozed", s.Snoozed)
	}
	if s.Unsent > 0 {
		line += fmt.Sprintf(", %d unsent", s.Unsent)
	}
	return line
}

// tally keeps the [Summary] of a worker. It is safe for concurrent use.
type tally struct {
	killed context.Context // ends when the running jobs are to be cut off

	mu      sync.Mutex
	summary Summary
}

// count adds a job that has ended with err, and returns its result. ctx is the context of its handler.
func (t *tally) count(ctx context.Context, err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		t.summary.Lost++
		return context.Cause(ctx)
	case err == nil:
		t.summary.Acked++
	case errors.Is(err, workhook.ErrUnstarted):
		t.summary.Unsent++
	case errors.Is(err, client.ErrSnoozed):
		t.summary.Snoozed++
	case t.killed.Err() != nil:
		t.summary.Killed++
		return client.RetryAfter(0, errors.New("its worker was stopped"))
	default:
		t.summary.Nacked++
	}
	return err
}

// Summary returns the counts of the jobs handled so far.
func (t *tally) Summary() Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.summary
}
