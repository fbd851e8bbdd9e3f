//go:build long

package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Schedules and events feed queues of their own. The faults of agents, workers and servers reach these queues. No fault destroys or
// caps their streams, so their rules need no exception.
const (
	// The queue left has a short dedup window, so that its leader removes finished jobs during the backup.
	tortureFeedQueues = `  - {name: ticks, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 3}, dedup_window: 1h, limits: {max_schedules_per_key: 500}}
  - {name: left, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 3}, subscribe: [torture], dedup_window: 1s}
  - {name: right, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 1}, subscribe: [torture]}`

	tickQueue      = "ticks"
	scheduleTenant = "acme"
	schedulePrefix = "schedule-"
	eventPrefix    = "event-"

	tickInterval = time.Second
	// lastingSchedules are never deleted. Beside them, about changingSchedules exist at a time.
	lastingSchedules, changingSchedules = 3, 5
)

var tortureSubscribers = []string{"left", "right"}

// isFeedJob reports whether the first word of a payload belongs to a tick or an event.
func isFeedJob(name string) bool {
	return strings.HasPrefix(name, schedulePrefix) || strings.HasPrefix(name, eventPrefix)
}

func putSchedule(ctx context.Context, c *client.Client, name string) error {
	_, err := c.Schedule(ctx, tickQueue, name, client.When{Every: tickInterval}, client.Message{Key: scheduleTenant, Data: []byte(name + " quick")})
	return err
}

func (r *torture) setLastingSchedules() {
	for i := range lastingSchedules {
		name := fmt.Sprint(schedulePrefix, "lasting-", i)
		r.mustRetry("setting "+name, func(ctx context.Context) error { return putSchedule(ctx, r.clients[0], name) })
		r.feeds.addSchedule(acceptedSchedule{name: name, set: time.Now()})
	}
}

// changeSchedules sets and deletes schedules through random agents until ctx ends. It uses each name once, because a PUT that has
// failed may still take effect at any time.
func (r *torture) changeSchedules(ctx context.Context, random *rand.Rand) {
	pace := time.NewTicker(300 * time.Millisecond)
	defer pace.Stop()
	var live []*acceptedSchedule
	for n := 0; ctx.Err() == nil; n++ {
		<-pace.C
		c := r.clients[random.IntN(len(r.clients))]
		if len(live) <= changingSchedules {
			if name := fmt.Sprint(schedulePrefix, n); putSchedule(ctx, c, name) == nil {
				live = append(live, r.feeds.addSchedule(acceptedSchedule{name: name, set: time.Now()}))
			}
			continue
		}
		i, asked := random.IntN(len(live)), time.Now()
		s := live[i]
		found, err := c.Unschedule(ctx, tickQueue, s.name, scheduleTenant)
		r.feeds.amend(func() {
			if s.deleteAsked.IsZero() {
				s.deleteAsked = asked
			}
			if err == nil {
				s.deleted, s.found = time.Now(), found
			}
		})
		if err == nil {
			live = slices.Delete(live, i, i+1)
		}
	}
}

// emitEvents emits through random agents until ctx ends.
func (r *torture) emitEvents(ctx context.Context, random *rand.Rand) {
	pace := time.NewTicker(60 * time.Millisecond)
	defer pace.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		<-pace.C
		_ = r.emit(ctx, r.clients[random.IntN(len(r.clients))], fmt.Sprint(eventPrefix, n)) // nothing is promised for an event that failed
	}
}

func (r *torture) emit(ctx context.Context, c *client.Client, name string) error {
	_, err := c.Emit(ctx, "torture", client.Message{ID: name, Data: []byte(name + " quick")})
	if err == nil {
		r.feeds.addEvent(acceptedEvent{name: name, confirmed: time.Now()})
	}
	return err
}

// checkFeeds waits for the events and for further ticks, and accounts for all of them. It completes o with what this fleet has done.
func (r *torture) checkFeeds(o feedOutcomes, prefix string) {
	o.ticksAfter = time.Now().Add(tickInterval) // by then, a schedule that was deleted in vain has ticked too
	var found feedAudit
	stalled := r.retry(func(ctx context.Context) error {
		list, err := r.clients[0].Schedules(ctx, tickQueue, api.ScheduleQuery{Max: 1000})
		if err != nil {
			return err
		}
		o.listed, o.deliveries = nil, r.tap.deliveries()
		for _, s := range list.Schedules {
			o.listed = append(o.listed, s.Name)
		}
		found = r.feeds.audit(o)
		if missing := len(found.broken[promiseFannedOut]) + len(found.broken[promiseTicking]) + len(found.broken[promiseTickKept]); missing > 0 {
			return fmt.Errorf("%d jobs are missing", missing)
		}
		return nil
	})
	r.t.Logf("%s%d events, %d live schedules, %d deleted ones, %d ticks", prefix, found.events, found.live, found.deleted, found.ticks)
	harness.CheckPromise(r.t, prefix+"schedules and events recover", stalled == nil, "%v", stalled)
	harness.CheckPromise(r.t, prefix+"there are schedules and events to check", min(found.events, found.live, found.deleted, found.ticks) > 0, "see the counts above")
	for _, promise := range feedPromises {
		evidence := found.broken[promise]
		harness.CheckPromise(r.t, prefix+promise, len(evidence) == 0, "%d cases: %s", len(evidence), strings.Join(evidence[:min(len(evidence), 20)], "; "))
	}
}
