package agent

import (
	"context"
	"errors"
	"fmt"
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

// watchScheduleProgress keeps this agent's copy of the progress of the file's schedules current. In a large fleet, an agent receives
// only the records that it has subscribed to, and a new leader with an old copy would repeat ticks.
func (a *Agent) watchScheduleProgress() {
	a.client.Bucket().Subscribe(recurring.FileRecordPrefix, func(bucket.Entry) {})
}

// runSchedules publishes the ticks of a queue's schedules while led returns its definition.
func (a *Agent) runSchedules(queue string, led func() (config.Queue, bool)) {
	b, store, warn := a.client.Bucket(), a.client.Schedules(queue), a.throttled.Warn
	file := recurring.Runner{Definition: led, Publish: a.publishTick, Unfinished: a.hasUnfinished, Warn: warn, Started: a.started}
	stored := file
	file.Open = func() recurring.Source { return recurring.NewFile(b, queue, warn) }
	stored.Open = func() recurring.Source { return recurring.NewIndex(store, warn) }
	stored.Report, stored.UnderWay = a.scheduleReporter(store), &a.seat(queue).ticks
	for _, r := range []*recurring.Runner{&file, &stored} {
		a.loops.Go(func() {
			select {
			case <-b.Loaded():
				r.Run(a.background)
			case <-a.background.Done():
			}
		})
	}
}

// scheduleReporter returns the function that passes the state of a store on to the status of all agents.
func (a *Agent) scheduleReporter(store *recurring.Store) func(context.Context, recurring.State) {
	var written time.Time
	return func(ctx context.Context, s recurring.State) {
		if _, used := store.Summary(); s.Err != nil && used {
			a.unread.Store(store.Queue, s.Err.Error())
		} else {
			a.unread.Delete(store.Queue)
		}
		if !s.Leads || s.Err != nil || time.Since(written) < summaryInterval {
			return
		}
		written = time.Now()
		if err := store.Summarize(ctx, recurring.Summary{Count: s.Count, Failing: s.Failing}); err != nil && ctx.Err() == nil {
			a.throttled.Warn("the number of schedules cannot be stored, so status shows an old one", "queue", store.Queue, "error", err)
		}
	}
}

// refusedTick is the error of a tick that its queue has rejected.
type refusedTick struct{ error }

// Is makes errors.Is true for [recurring.ErrRefused].
func (refusedTick) Is(target error) bool { return target == recurring.ErrRefused }

// publishTick publishes the job of a tick as an app would, except that the job names no plan: that has counted since the schedule was set.
func (a *Agent) publishTick(ctx context.Context, def *config.Queue, s *recurring.Schedule, id string) error {
	p, err := socket.ParseStored(def, s.Header, s.Data)
	if err == nil && p.Plan != "" {
		_, err = a.askAbout(ctx, def.Name, leader.Tenant{Plan: &leader.SchedulePlan{Key: s.Key, Plan: p.Plan, SetAt: s.SetAt, Tick: true}})
	}
	if err == nil {
		p.Key, p.ID, p.Plan = s.Key, id, ""
		_, err = engine{a}.Publish(ctx, def.Name, p)
	}
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code.HTTPStatus() < 500 {
		return refusedTick{err}
	}
	return err
}

// hasUnfinished reports whether a tenant has an unfinished job with an id.
func (a *Agent) hasUnfinished(ctx context.Context, def *config.Queue, key, id string) (bool, error) {
	list, err := a.client.Jobs.Jobs(ctx, *def, api.JobQuery{ID: id, Key: &key})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(list.Jobs, func(j api.Job) bool { return !j.State.Ended() }), nil
}

// describeSchedules adds a queue's schedules to its status.
func (a *Agent) describeSchedules(def *config.Queue, q *api.QueueStatus) {
	for _, s := range recurring.OfFile(a.client.Bucket(), def) {
		q.Schedules = append(q.Schedules, api.Upcoming{Name: s.Name, Next: s.NextAt(time.Now())})
	}
	summary, _ := a.client.Schedules(def.Name).Summary()
	q.APISchedules, q.FailingSchedules = summary.Count, a.failingSchedules(def)
	q.Warnings = append(q.Warnings, a.scheduleWarnings(def)...)
}

func (a *Agent) failingSchedules(def *config.Queue) int {
	summary, _ := a.client.Schedules(def.Name).Summary()
	for _, s := range recurring.OfFile(a.client.Bucket(), def) {
		if s.Progress.Error != "" {
			summary.Failing++
		}
	}
	return summary.Failing
}

// scheduleWarnings says what keeps the schedules of a queue from publishing.
func (a *Agent) scheduleWarnings(def *config.Queue) (warnings []string) {
	if cause, ok := a.unread.Load(def.Name); ok {
		warnings = append(warnings, fmt.Sprintf("queue %s: its schedules cannot be read, so their jobs might not be published: %s", def.Name, cause))
	}
	if leader := a.leaderIgnoringSchedules(def.Name); leader != "" {
		warnings = append(warnings, fmt.Sprintf("queue %s: schedules that were set through the API publish no jobs, because "+
			"the queue's leader %s is older than 0.5.0; upgrade that agent", def.Name, leader))
	}
	if n := a.failingSchedules(def); n > 0 {
		warnings = append(warnings, fmt.Sprintf("queue %s: %d of its schedules cannot publish; fairlead schedules list %[1]s --failing says why", def.Name, n))
	}
	return warnings
}

// leaderIgnoringSchedules returns the leader of a queue that has used the schedule API, if that agent is too old for it. Otherwise it
// returns "".
func (a *Agent) leaderIgnoringSchedules(queue string) string {
	seat := a.seat(queue)
	if _, used := a.client.Schedules(queue).Summary(); !used || seat == nil {
		return ""
	}
	if p := seat.Position(); p.Leader != "" && !p.Leads && a.group.IgnoresSchedules(p.Leader) {
		return p.Leader
	}
	return ""
}
