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
			wait, left := c.waitForRates(ctx, q)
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
func (c *Client) waitForRates(ctx context.Context, q *api.QueueStatus) (wait time.Duration, left []leftTenant) {
	ofIgnoredTenants, ofPausedKinds := countPaused(q)
	behindQueueRate, tenants := 0, 0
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
			ofIgnoredTenants += h.Waiting
			left = append(left, leftTenant{q.Name, h})
		default:
			wait = rateWait
		}
	}
	// A job can be in both counts, and the status does not say how many are. If that matters, the jobs themselves decide.
	switch {
	case wait == rateWait, behindQueueRate > ofIgnoredTenants+ofPausedKinds,
		behindQueueRate > max(ofIgnoredTenants, ofPausedKinds) && c.mayHaveOtherJobs(ctx, q, left):
		wait = rateWait
	case len(left) > 0 && tenants >= listedTenants: // the plan of a tenant that is not listed may allow a start sooner
		wait = max(wait, planWait)
	}
	return wait, left
}

// mayHaveOtherJobs reports whether q may have a waiting job whose kind is not paused, and whose tenant is neither paused
// nor left. It reads one page for each tenant. A wrong true only makes the worker wait for one more turn of the rate.
func (c *Client) mayHaveOtherJobs(ctx context.Context, q *api.QueueStatus, left []leftTenant) bool {
	isOfOtherKind := func(j api.Job) bool {
		return !slices.ContainsFunc(q.Controls.PausedKinds, func(p api.PausedKind) bool { return p.Kind == j.Kind })
	}
	return q.KeysTotal > len(q.Keys) || slices.ContainsFunc(q.Keys, func(k api.KeyStat) bool {
		if k.Waiting == 0 || k.Paused || slices.ContainsFunc(left, func(t leftTenant) bool { return *t.held.Key == k.Key }) {
			return false
		}
		page, err := c.Jobs(ctx, q.Name, api.JobQuery{Key: &k.Key, State: api.JobWaiting, Max: api.MaxJobsPage})
		return err != nil || page.Next != "" || slices.ContainsFunc(page.Jobs, isOfOtherKind)
	})
}

// countPaused returns how many waiting jobs of q belong to a paused tenant, and how many to a paused kind.
func countPaused(q *api.QueueStatus) (ofTenants, ofKinds int) {
	for _, k := range q.Keys {
		if k.Paused {
			ofTenants += int(k.Waiting)
		}
	}
	for _, h := range q.HeldBack {
		if h.Kind != "" {
			ofKinds += h.Waiting
		}
	}
	return ofTenants, ofKinds
}
