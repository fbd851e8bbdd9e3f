package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

// heldTenant is the tenant whose job a hold keeps waiting.
const heldTenant = "held"

// hold describes how one job is held back for a whole measurement: some jobs of its tenant hang, and a rule then keeps
// it from starting. The jobs hang in an extra worker, so they take no slot from the measured workers.
type hold struct {
	reason   string // the rule's name in a job's held_back; "" means that no job is held back
	hanging  int
	inFlight int    // the tenant's limit of running jobs; 0 means none
	lock     string // the lock of the tenant's jobs
}

var (
	limitHold = hold{reason: api.HeldByInFlight, hanging: 1, inFlight: 1}
	lockHold  = hold{reason: api.HeldByLock, hanging: 1, lock: "doc"}
	// The slow start allows half of all slots, so as many jobs hang as the measured workers have handlers.
	slowStartHold = hold{reason: api.HeldBySlowStart, hanging: 32}
)

// jobs returns the number of jobs that h keeps in the queue.
func (h hold) jobs() int {
	if h.reason == "" {
		return 0
	}
	return h.hanging + 1
}

// during calls body while a job is held back. The queue must be empty. body must call check while its workers are
// still there, because the slow start depends on their slots. check fails unless the hold's rule keeps the job waiting.
func (h hold) during(ctx context.Context, app *client.Client, body func(check func() error) error) (err error) {
	if h.reason == "" {
		return body(func() error { return nil })
	}
	var held client.JobRef
	for range h.jobs() {
		stored, err := app.Publish(ctx, defaultName, client.Message{Data: []byte(heldTenant), Key: heldTenant, Lock: h.lock})
		if err != nil {
			return fmt.Errorf("bench: publish: %w", err)
		}
		held.Seq = stored.Seq
	}
	started, ended := make(chan struct{}, h.jobs()), make(chan error, 1)
	hanging, release := context.WithCancel(ctx)
	go func() {
		ended <- app.Work(hanging, defaultName, h.hanging, func(context.Context, *client.Message) error {
			started <- struct{}{}
			<-hanging.Done()
			return nil
		})
	}()
	defer func() {
		release()
		err = errors.Join(err, <-ended)
	}()
	starting, cancel := context.WithTimeoutCause(ctx, stallTimeout, ErrCount)
	defer cancel()
	for range h.hanging {
		select {
		case <-started:
		case <-starting.Done():
			return context.Cause(starting)
		}
	}
	return body(func() error {
		job, err := app.Job(ctx, defaultName, held)
		if err == nil && (job.HeldBack == nil || job.HeldBack.Because != h.reason) {
			return fmt.Errorf("bench: %s should hold back a job, but the job is %s, and held back by %+v", h.reason, job.State, job.HeldBack)
		}
		return err
	})
}
