package steps

import (
	"context"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// smallStream is the number of steps below which a sweep costs about as much as finding out that it is not needed.
const smallStream = 100

// activity holds figures of a queue, of which at least one changes whenever a step can have become unneeded.
type activity struct {
	steps, lastStep, lastJob, dead, started uint64
	unfinished                              int
}

// lastSweep is the result of a sweep that found nothing to do, with the queue's activity from just before it.
type lastSweep struct {
	activity
	stepstore.Swept
}

// sweepUnlessIdle sweeps the queue's steps, unless nothing has happened since the last sweep. So jobs that only sleep or
// wait cause no traffic, however many there are.
func (svc *Service) sweepUnlessIdle(ctx context.Context, def *config.Queue, last *lastSweep) (stepstore.Swept, error) {
	now, known := svc.activityOf(ctx, def)
	if known && now == last.activity {
		return last.Swept, nil
	}
	s := svc.streamOf(def.Name)
	s.mu.Lock()
	earlier := s.begun
	s.mu.Unlock()
	swept, err := s.sweep(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	// A sweep that was already running may have missed the latest activity.
	if *last = (lastSweep{}); known && err == nil && s.fruitless > earlier && !swept.Damaged && !swept.Held {
		*last = lastSweep{now, swept}
	}
	return swept, err
}

// activityOf returns false for a small stream, and if a figure cannot be read.
func (svc *Service) activityOf(ctx context.Context, def *config.Queue) (a activity, known bool) {
	var err error
	if a.steps, a.lastStep, err = svc.streamOf(def.Name).store.Size(ctx); err != nil || a.steps < smallStream {
		return a, false
	}
	p := svc.node.Member(def.Name).Position()
	a.started, a.unfinished = p.Started, p.Waiting+p.Later+p.InFlight
	if a.lastJob, err = svc.node.Client.LastSeq(ctx, def.Name); err == nil {
		a.dead, err = svc.node.Client.Dead.Count(ctx, def.Name)
	}
	return a, err == nil
}
