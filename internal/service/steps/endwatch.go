package steps

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// endWatch tells the sender of a signal whether the outcome that it has stored or found is the one that the job gets.
//
// The end of a job deletes its records, so a late write succeeds although another signal or the timeout has won. Any of
// these facts proves that the write came before the first deletion:
//
//   - A deadline that was stored before the job's end still exists.
//   - The job is still unfinished.
//   - The outcome disappears so soon that only the job's ack can have deleted it.
type endWatch struct {
	run      *run
	name     string // of the signal
	askEnded func(context.Context, *run) (bool, error)

	unfinishedAt time.Time // the job is known not to have ended before this time
	deadline     *api.Step // as read while the job was unfinished; nil if it had not reached its wait
	outcome      *api.Step // likewise; if there is one, it has won, and the sender need not write
}

// begin reads the wait's records. Call it before the write, which must not follow if the job has ended.
func (w *endWatch) begin(ctx context.Context) (ended bool, err error) {
	if w.deadline, err = w.run.get(ctx, deadlineOf(w.name, 0)); err != nil {
		return false, err
	}
	if w.outcome, err = w.run.get(ctx, outcomeOf(w.name, "")); err != nil {
		return false, err
	}
	return w.hasEnded(ctx) // after the reads, because a worker that has lost the job can store records after the end
}

// check returns the wait's current deadline, or nil. Call it after the write. ended is false if no deletion can have come
// before that write.
func (w *endWatch) check(ctx context.Context) (deadline *api.Step, ended bool, err error) {
	deadline, err = w.run.get(ctx, deadlineOf(w.name, 0))
	if err != nil || w.outcome != nil || deadline != nil && w.deadline != nil && deadline.At.Equal(w.deadline.At) {
		return deadline, false, err
	}
	ended, err = w.hasEnded(ctx)
	return deadline, ended, err
}

func (w *endWatch) hasEnded(ctx context.Context) (bool, error) {
	asked := time.Now()
	ended, err := w.askEnded(ctx, w.run)
	if err == nil && !ended {
		w.unfinishedAt = asked
	}
	return ended, err
}

// awaitDeletionByAck succeeds if the outcome of the ended job disappears before a sweep may delete it.
func (w *endWatch) awaitDeletionByAck(ctx context.Context) error {
	for pause := time.Millisecond; pause < time.Second/2; pause *= 2 {
		left, err := w.run.get(ctx, outcomeOf(w.name, ""))
		// The wall clock also counts the time for which the machine is suspended.
		if max(time.Since(w.unfinishedAt), time.Since(w.unfinishedAt.Round(0))) >= stepstore.OutcomeGrace {
			break
		}
		if left == nil {
			return err
		}
		time.Sleep(pause)
	}
	return errors.New("the job has ended at the same moment")
}
