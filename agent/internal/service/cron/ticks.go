package cron

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/internal/nats/recurring"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/socket"
	"github.com/fairlead/fairlead/config"
)

// summaryInterval is the least time between two writes of a queue's summary of schedules, which every agent receives.
const summaryInterval = 2 * time.Second

// WatchProgress keeps this agent's copy of the progress of the file's schedules current. In a large fleet, an agent receives
// only the records that it has subscribed to, and a new leader with an old copy would repeat ticks.
func (sc *Scheduler) WatchProgress() {
	sc.node.Client.Bucket().Subscribe(recurring.FileRecordPrefix, func(bucket.Entry) {})
}

// RunSchedules publishes the ticks of a queue's schedules while led returns its definition.
func (sc *Scheduler) RunSchedules(queue string, ledDefinition func() (config.Queue, bool)) {
	b, store, warn := sc.node.Client.Bucket(), sc.node.Client.Schedules(queue), sc.node.Throttled.Warn
	file := recurring.Runner{Definition: ledDefinition, Publish: sc.publishTick, Unfinished: sc.hasUnfinished, Warn: warn, Started: sc.node.Started}
	stored := file
	file.Open = func() recurring.Source { return recurring.NewFile(b, queue, warn) }
	stored.Open = func() recurring.Source { return recurring.NewIndex(store, warn) }
	stored.Report, stored.UnderWay = sc.scheduleReporter(store), &sc.node.Member(queue).Ticks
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

// scheduleReporter returns the function that passes the state of a store on to the status of all agents.
func (sc *Scheduler) scheduleReporter(store *recurring.Store) func(context.Context, recurring.State) {
	var written time.Time
	return func(ctx context.Context, s recurring.State) {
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

// refusedTick is the error of a tick that its queue has rejected.
type refusedTick struct{ error }

// Is makes errors.Is true for [recurring.ErrRefused].
func (refusedTick) Is(target error) bool { return target == recurring.ErrRefused }

// publishTick publishes the job of a tick as an app would, except that the job names no plan: that has counted since the schedule was set.
func (sc *Scheduler) publishTick(ctx context.Context, def *config.Queue, s *recurring.Schedule, id string) error {
	p, err := socket.ParseStored(def, s.Header, s.Data)
	if err == nil && p.Plan != "" {
		_, err = sc.node.AskAboutTenant(ctx, def.Name, leader.Tenant{Plan: &leader.SchedulePlan{Key: s.Key, Plan: p.Plan, SetAt: s.SetAt, Tick: true}})
	}
	if err == nil {
		p.Key, p.ID, p.Plan = s.Key, id, ""
		_, err = sc.publisher.Publish(ctx, def.Name, p)
	}
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code.HTTPStatus() < 500 {
		return refusedTick{err}
	}
	return err
}

// hasUnfinished reports whether a tenant has an unfinished job with an id.
func (sc *Scheduler) hasUnfinished(ctx context.Context, def *config.Queue, key, id string) (bool, error) {
	list, err := sc.node.Client.Jobs.Jobs(ctx, *def, api.JobQuery{ID: id, Key: &key})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(list.Jobs, func(j api.Job) bool { return !j.State.Ended() }), nil
}
