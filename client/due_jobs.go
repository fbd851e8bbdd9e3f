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
	// overdueWait applies while a delayed job is due. It ends, because the job may be unable to enter a full queue.
	overdueWait = 10 * time.Second
	// doubtWait applies if the agent has not said whether jobs are due. It lets a due job enter its queue.
	doubtWait = 2 * time.Second
)

// emptiness tracks what a worker with UntilEmpty has learned since it last got a job. An empty pull does not show that no
// job is due, so the worker then asks. If none is, one more pull finds any job that has become free in between.
type emptiness struct {
	since    time.Time // the first empty pull, or the last time that a rate held jobs back
	checking bool      // the worker is asking whether jobs are due
	awaiting bool      // some are
	final    bool      // none is, so the next empty pull ends the worker
}

// handleEmptyPull ends a worker with UntilEmpty after its final pull. Before that, it asks whether jobs are due.
func (w *worker) handleEmptyPull() {
	if w.empty.final {
		w.remaining = 0
		return
	}
	if w.empty.since.IsZero() {
		w.empty.since = time.Now()
	}
	w.empty.checking = true
	w.request(func() func() {
		wait := w.client.waitForDueJobs(w.pullCtx, w.capsule)
		return func() {
			if wait == rateWait {
				w.empty.since = time.Now()
			}
			awaiting := time.Since(w.empty.since) < wait
			w.empty = emptiness{since: w.empty.since, awaiting: awaiting, final: !awaiting}
		}
	})
}

// waitForDueJobs returns how long a worker of the capsule should wait for jobs that are due, but cannot be pulled yet.
func (c *Client) waitForDueJobs(ctx context.Context, capsule string) (wait time.Duration) {
	queues, err := c.queuesOf(ctx, capsule)
	if IsRetryable(err) {
		return doubtWait
	}
	for _, queue := range queues {
		wait = max(wait, c.waitForQueue(ctx, strings.TrimSpace(queue)))
	}
	return wait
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

// waitForQueue is like waitForDueJobs, for one queue. An agent that refuses to say has no due jobs.
func (c *Client) waitForQueue(ctx context.Context, queue string) time.Duration {
	q, err := c.Queue(ctx, queue, 0)
	switch {
	case IsRetryable(err):
		return doubtWait
	case err != nil || q.Paused:
		return 0
	case isHeldByRate(q):
		return rateWait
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

// isHeldByRate reports whether a rate or a budget holds back any jobs of q that are not paused anyway.
func isHeldByRate(q *api.QueueStatus) bool {
	paused := 0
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
	return slices.ContainsFunc(q.HeldBack, func(h api.HeldBack) bool {
		switch {
		case h.Because != api.HeldByRate && h.Because != api.HeldByCostRate:
			return false
		case h.Key == nil:
			return h.Waiting > paused
		}
		return h.Waiting > 0 && !slices.ContainsFunc(q.Controls.PausedKeys, func(p api.PausedKey) bool { return p.Key == *h.Key })
	})
}
