package client

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// These are the times for which a worker with UntilEmpty goes on pulling although it gets no job.
const (
	// rateWait applies while a rate or a budget holds jobs back.
	rateWait = time.Duration(math.MaxInt64)
	// planWait is the longest wait for a tenant's plan. It covers all rates per second and per minute.
	planWait = 90 * time.Second
	// overdueWait applies while a delayed job or a schedule is due. It ends, because the job may be unable to enter a
	// full queue.
	overdueWait = 10 * time.Second
	// doubtWait applies if the agent has not said whether jobs are due. It lets a due job enter its queue.
	doubtWait = 2 * time.Second
)

// listedTenants is the number of tenants for which the worker asks what holds their jobs back.
const listedTenants = 100

// dueJobs describes the jobs that are due, but cannot be pulled yet.
type dueJobs struct {
	wait time.Duration // how long the worker should wait for them
	left []leftTenant  // the tenants for whose jobs it should not wait
}

// leftTenant is a tenant whose plan allows no start within planWait.
type leftTenant struct {
	queue string
	held  api.HeldBack
}

// emptiness tracks what a worker with UntilEmpty has learned since it last got a job. An empty pull does not show that no
// job is due, so the worker then asks. If none is, one more pull finds any job that has become free in between.
type emptiness struct {
	since    time.Time // the first empty pull, or the last time that a rate held jobs back
	checking bool      // the worker is asking whether jobs are due
	awaiting bool      // some are
	final    bool      // none is, so the next empty pull ends the worker
	left     []leftTenant
}

// handleEmptyPull ends a worker with UntilEmpty after its final pull. Before that, it asks whether jobs are due.
func (w *worker) handleEmptyPull() {
	if w.empty.final {
		for _, t := range w.empty.left {
			w.log.Warn("client: a tenant's jobs are left in the queue, because its plan allows no start soon",
				"queue", t.queue, "key", *t.held.Key, "waiting", t.held.Waiting, "next_start", t.held.Until)
		}
		w.remaining = 0
		return
	}
	if w.empty.since.IsZero() {
		w.empty.since = time.Now()
	}
	w.empty.checking = true
	w.request(func() func() {
		due := w.client.findDueJobs(w.pullCtx, w.capsule)
		return func() {
			if due.wait == rateWait {
				w.empty.since = time.Now()
			}
			awaiting := time.Since(w.empty.since) < due.wait
			w.empty = emptiness{since: w.empty.since, awaiting: awaiting, final: !awaiting, left: due.left}
		}
	})
}

// findDueJobs asks the agent for the due jobs of a capsule's queues. An agent that refuses to say has none.
func (c *Client) findDueJobs(ctx context.Context, capsule string) (due dueJobs) {
	queues, err := c.queuesOf(ctx, capsule)
	if IsRetryable(err) {
		return dueJobs{wait: doubtWait}
	}
	for _, name := range queues {
		name = strings.TrimSpace(name)
		q, err := c.Queue(ctx, name, listedTenants)
		switch {
		case IsRetryable(err):
			due.wait = max(due.wait, doubtWait)
		case err == nil && !q.Paused:
			wait, left := waitForRates(q)
			if wait == 0 {
				wait = c.waitForOverdue(ctx, name, q)
			}
			due = dueJobs{max(due.wait, wait), append(due.left, left...)}
		}
	}
	return due
}

// queuesOf returns the names of a capsule's queues.
func (c *Client) queuesOf(ctx context.Context, capsule string) (names []string, _ error) {
	if list, ok := strings.CutPrefix(capsule, api.QueuesPrefix); ok {
		return strings.Split(list, ","), nil
	}
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(status.Capsules, func(s api.CapsuleStatus) bool { return s.Name == capsule })
	if i < 0 {
		return []string{capsule}, nil
	}
	for _, queue := range status.Capsules[i].Queues {
		names = append(names, queue.Name)
	}
	return names, nil
}

// waitForOverdue returns how long to wait for the jobs that are due, but have not entered the queue yet.
func (c *Client) waitForOverdue(ctx context.Context, queue string, q *api.QueueStatus) time.Duration {
	switch {
	case q.SchedulesDue:
		return overdueWait
	case q.Delayed <= q.Retrying:
		return 0
	}
	delayed, err := c.Jobs(ctx, queue, api.JobQuery{State: api.JobDelayed}) // in the order of their publishes
	switch {
	case err == nil && slices.ContainsFunc(delayed.Jobs, func(j api.Job) bool { return !j.NextAt.After(time.Now()) }):
		return overdueWait
	case err == nil && delayed.Next != "", IsRetryable(err):
		return doubtWait
	}
	return 0
}

// waitForRates returns how long to wait for the jobs of q that a rate or a budget holds back, and the tenants to leave.
func waitForRates(q *api.QueueStatus) (wait time.Duration, left []leftTenant) {
	ignored, behindQueueRate, tenants := countPaused(q), 0, 0
	for _, h := range q.HeldBack {
		if h.Key != nil {
			tenants++
		}
		switch {
		case h.Because != api.HeldByRate && h.Because != api.HeldByCostRate, h.Waiting == 0:
		case h.Key == nil:
			behindQueueRate = h.Waiting
		case slices.ContainsFunc(q.Controls.PausedKeys, func(p api.PausedKey) bool { return p.Key == *h.Key }):
		case time.Until(h.Until) > planWait:
			ignored += h.Waiting
			left = append(left, leftTenant{q.Name, h})
		default:
			wait = rateWait
		}
	}
	switch {
	case behindQueueRate > ignored:
		wait = rateWait
	case len(left) > 0 && tenants >= listedTenants: // the plan of a tenant that is not listed may allow a start sooner
		wait = max(wait, planWait)
	}
	return wait, left
}

// countPaused returns how many waiting jobs of q belong to a paused tenant or kind.
func countPaused(q *api.QueueStatus) (paused int) {
	for _, k := range q.Keys {
		if k.Paused {
			paused += int(k.Waiting)
		}
	}
	for _, h := range q.HeldBack {
		if h.Kind != "" {
			paused += h.Waiting
		}
	}
	return paused
}
