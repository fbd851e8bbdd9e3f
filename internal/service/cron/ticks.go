package cron

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

// summaryInterval is the minimum time between two writes of a queue's schedule counts. The writes are limited because
// every agent receives them.
const summaryInterval = 2 * time.Second

// WatchProgress subscribes to the records in the coordination bucket that say when each configured schedule last ran.
// When there are many agents, each receives only the records that it subscribes to. Without this subscription, an agent
// that becomes a queue's leader could have stale records, and would publish the same scheduled jobs again.
func (sc *Scheduler) WatchProgress() {
	sc.node.Client.Bucket().Subscribe(recurring.FileRecordPrefix, func(bucket.Entry) {})
}

// RunSchedules starts the goroutines that publish the jobs of a queue's schedules when they are due. They publish only
// while ledDefinition returns true, which means that this agent leads the queue.
func (sc *Scheduler) RunSchedules(queue string, ledDefinition func() (config.Queue, bool)) {
	b, store, warn := sc.node.Client.Bucket(), sc.node.Client.Schedules(queue), sc.node.Throttled.Warn
	file := recurring.Runner{Definition: ledDefinition, Publish: sc.publishTick, Unfinished: sc.hasUnfinished, Warn: warn, Started: sc.node.Started}
	file.Count = sc.metrics.Ticked
	file.Pauses = func() recurring.Pauses { return sc.pauses(queue) }
	stored := file
	file.Open = func() recurring.Source { return recurring.NewFile(b, queue, warn) }
	stored.Open = func() recurring.Source { return recurring.NewIndex(store, warn) }
	overdue := newCatchUp()
	sc.catchUps.Store(queue, overdue)
	stored.Report, stored.Wake, stored.InFlight = sc.scheduleReporter(store, overdue), overdue.wake, &sc.node.Member(queue).Ticks
	for _, r := range []*recurring.Runner{&file, &stored} {
		sc.node.Go(func() {
			select {
			case <-b.Loaded():
				r.Run(sc.node.Life)
			case <-sc.node.Life.Done():
			}
		})
	}
}

// scheduleReporter returns a callback that makes the state of a queue's stored schedules available to status requests.
// The callback remembers read errors in this agent. If this agent leads the queue, the callback also stores the numbers
// of schedules for all agents to read, at most once per summaryInterval.
func (sc *Scheduler) scheduleReporter(store *recurring.Store, overdue *catchUp) func(context.Context, recurring.State) {
	var written time.Time
	return func(ctx context.Context, s recurring.State) {
		overdue.note(s)
		if _, used := store.Summary(); s.Err != nil && used {
			sc.readErrors.Store(store.Queue, s.Err.Error())
		} else {
			sc.readErrors.Delete(store.Queue)
		}
		if !s.Leads || s.Err != nil || time.Since(written) < summaryInterval {
			return
		}
		written = time.Now()
		if err := store.Summarize(ctx, recurring.Summary{Count: s.Count, Failing: s.Failing}); err != nil && ctx.Err() == nil {
			sc.node.Throttled.Warn("the number of schedules cannot be stored, so status shows an old one", "queue", store.Queue, "error", err)
		}
	}
}

// refusedTick wraps the error of a scheduled publish that the queue rejected, for example because it is full.
type refusedTick struct{ error }

// Is makes a refusedTick match [recurring.ErrRefused] in errors.Is.
func (refusedTick) Is(target error) bool { return target == recurring.ErrRefused }

// publishJob publishes the job for one run of schedule s, with the given id. It works like an app's publish, except
// for the tenant's plan (a named set of limits). If the schedule names a plan, publishJob sends it to the queue's
// leader separately. The choice of plan then dates from when the schedule was set, and not from this run.
func (sc *Scheduler) publishJob(ctx context.Context, def *config.Queue, s *recurring.Schedule, id string) (broker.Receipt, error) {
	p, err := socket.ParseStored(def, s.Header, s.Data)
	if err == nil && p.Plan != "" {
		_, err = sc.node.AskAboutTenant(ctx, def.Name, leader.Tenant{Plan: &leader.SchedulePlan{Key: s.Key, Plan: p.Plan, SetAt: s.SetAt, Tick: true}})
	}
	if err != nil {
		return broker.Receipt{}, err
	}
	p.Key, p.ID, p.Plan = s.Key, id, ""
	return sc.publisher.Publish(ctx, def.Name, p)
}

// PublishNow publishes one job of a tenant's schedule, at any agent. It leaves the schedule's progress alone. The job's
// id has the form of a tick's id, because handlers read their time from it.
func (sc *Scheduler) PublishNow(ctx context.Context, def *config.Queue, key, name string) (*api.Published, error) {
	s, _, err := sc.find(ctx, def, timetable.Ref{Key: key, Name: name})
	if err != nil {
		return nil, err
	}
	if s.Times.Cron == "" && s.Times.Every == 0 { // the record is damaged, so the payload is lost too
		return nil, &api.Error{Code: api.CodeBadRequest, Message: "the stored schedule cannot be read: set the schedule again"}
	}
	now := time.Now()
	if s.IsTick(now) { // the queue would drop one of the two jobs as a duplicate
		now = now.Add(time.Microsecond)
	}
	r, err := sc.publishJob(ctx, def, s, s.JobID(now))
	if err != nil {
		return nil, err
	}
	return &api.Published{Queue: def.Name, Priority: r.Level, Key: key, Seq: r.Seq, Duplicate: r.Duplicate}, nil
}

// publishTick publishes the job of a tick, and tells the runner whether a failure was a refusal.
func (sc *Scheduler) publishTick(ctx context.Context, def *config.Queue, s *recurring.Schedule, id string) error {
	_, err := sc.publishJob(ctx, def, s, id)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code.HTTPStatus() < 500 {
		return refusedTick{err}
	}
	return err
}

// hasUnfinished reports whether the given tenant has an unfinished job with the given id.
func (sc *Scheduler) hasUnfinished(ctx context.Context, def *config.Queue, key, id string) (bool, error) {
	list, err := sc.node.Client.Jobs.Jobs(ctx, *def, api.JobQuery{ID: id, Key: &key})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(list.Jobs, func(j api.Job) bool { return !j.State.Ended() }), nil
}
