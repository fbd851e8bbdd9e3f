package provision

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

// A queue works without its stream for schedules. These limits keep that stream from delaying a start or a reload.
const (
	scheduleStreamsPerPass = 8
	scheduleStreamsTimeout = 3 * time.Second
)

// prepareSchedules creates the schedule streams of the next few queues in advance. By a queue's first schedule, an
// external NATS may have restarted with less room than its streams reserve, and would create no more. Each definition
// gets one try. A queue that has had schedules is left out, because a new stream would hide their loss.
func (r *Reconciler) prepareSchedules() {
	c, defs := r.node.Client, r.node.Group.Definitions()
	if r.options.NoSetup || c.Connection().Embedded || !c.Connected() {
		return
	}
	sized := reservesRoom(r.node.Settings(), defs)
	var queues []config.Queue
	for _, def := range defs {
		wanted := sized || def.Limits.MaxSchedulesPerKey > 0
		if !wanted || !r.schedulesPending[def.Name] || len(queues) == scheduleStreamsPerPass {
			continue
		}
		delete(r.schedulesPending, def.Name)
		if _, used := c.Schedules(def.Name).Summary(); !used {
			queues = append(queues, def)
		}
	}
	if len(queues) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.node.Life, scheduleStreamsTimeout)
	defer cancel()
	if err := c.Streams.SetUpSchedules(ctx, queues); err != nil {
		r.node.Log.Warn("the stream for schedules could not be set up; the queue works without it", "error", err)
	}
}

// reservesRoom reports whether the configuration gives any stream a size. The event stream always has one.
func reservesRoom(cfg *config.Config, defs []config.Queue) bool {
	return cfg.Events != nil || cfg.Coordination.MaxBytes > 0 || slices.ContainsFunc(defs, func(q config.Queue) bool {
		s := q.Storage
		largest := max(q.Limits.MaxBytes, s.JournalBytes, s.DelayedBytes, s.DeadLetterBytes, s.HistoryBytes, s.ScheduleBytes, s.StepBytes)
		return largest > 0 || len(q.Subscribe) > 0
	})
}
