package client

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// The client cannot see what a goroutine does between its steps. It assumes that no branch of the handler can go on once
// no step has been under way for a grace period.
const (
	branchGrace = time.Second           // if the handler is known to have several branches
	loneGrace   = 20 * time.Millisecond // otherwise; it lets a goroutine that has just been started reach its first step
)

// sleep stores wakeAt as the step name, unless the job has that step. It returns nil once the stored time has passed.
func (r *stepRun) sleep(ctx context.Context, name string, wakeAt time.Time) error {
	own := newTurn(stepName{name: name})
	if err := r.begin(ctx, own.id, true); err != nil {
		return err
	}
	defer r.end(own.id)
	stored, err := r.valueOf(name, nil, lossCheck{}, func() (any, error) {
		switch left := time.Until(wakeAt); {
		case left > parse.Horizon:
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.names, stepName{name: name}) // the handler may deal with the error and try again
			return nil, fmt.Errorf("client: step %q cannot sleep until %s: the limit is %s", name, wakeAt.Format(time.RFC3339), parse.HorizonText)
		case left < 0:
			return time.Now().UTC(), nil
		}
		return wakeAt.UTC(), nil
	})
	if err != nil {
		return err
	}
	var storedAt time.Time
	if err := json.Unmarshal(stored, &storedAt); err != nil || storedAt.IsZero() {
		return r.abort(fmt.Errorf("client: the stored value of step %q is not a waking time: give the sleep another name", name))
	}
	if !r.isUnderWork() {
		return nil
	}
	r.mu.Lock()
	r.turns.expect(own.id, storedAt)
	r.mu.Unlock()
	if storedAt.After(time.Now()) {
		if err := r.waitForBranches(ctx, api.PauseSleep, name, storedAt); err != nil {
			return err
		}
	}
	return r.awaitTurn(ctx, own)
}

// waitForBranches blocks a sleep or a wait while other branches can go on, and then pauses the job. It returns nil if wakeAt comes
// while a step is under way, or once the run has read the outcome of the wait. A sleep that is cancelled, or that the handler
// has left behind, does not pause the job.
func (r *stepRun) waitForBranches(ctx context.Context, kind api.PauseReason, name string, wakeAt time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sleeping++
	defer func() { r.sleeping-- }()
	r.noteChangeLocked()
	why := fmt.Sprintf("to sleep in step %q", name)
	if kind == api.PauseSignal {
		why = fmt.Sprintf("to wait for the signal %q", name)
	}
	for {
		wait, idle := time.Until(wakeAt), r.sleeping == r.active
		if idle {
			wait = min(wait, r.graceLeftLocked())
		}
		switch {
		case r.fatal != nil:
			return r.fatal
		case r.pause != nil:
			return r.pauseLocked(kind, wakeAt, why)
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case r.ending:
			return fmt.Errorf("client: the sleep %q is dropped, because the job's handler has returned", name)
		case kind == api.PauseSignal && r.turns.knows(stepName{name: name, signal: true}):
			return nil
		case wait <= 0 && idle:
			return r.pauseLocked(kind, wakeAt, why)
		case wait <= 0:
			return nil
		}
		r.awaitChangeLocked(ctx, wait)
	}
}

// graceLeftLocked returns how much longer an idle run waits for another step. The wait ends well before the job's timeout.
func (r *stepRun) graceLeftLocked() time.Duration {
	return min(graceFor(r.branched)-time.Since(r.changedAt), r.timeToSpare())
}

func graceFor(branched bool) time.Duration {
	if branched {
		return branchGrace
	}
	return loneGrace
}

// timeToSpare returns how long the run can wait for another branch without risking its timeout.
func (r *stepRun) timeToSpare() time.Duration {
	if r.timeoutAt.IsZero() {
		return math.MaxInt64
	}
	return time.Until(r.timeoutAt) - branchGrace
}
