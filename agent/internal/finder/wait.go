package finder

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/tracker"
	"github.com/fairlead/fairlead/agent/loop"
)

// outagePause is the pause before a waiter asks again after an error.
const outagePause = time.Second

// waiter is a caller that waits for jobs to end.
type waiter struct {
	queue string
	wake  chan struct{} // written by Notice and Wake, read by await
	ended []api.Job     // of notices; guarded by waiters.mu
}

type waiters struct {
	mu   sync.Mutex
	last uint64
	all  map[uint64]*waiter
}

func (ws *waiters) add(w *waiter) (number uint64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.all == nil {
		ws.all = map[uint64]*waiter{}
	}
	ws.last++
	ws.all[ws.last] = w
	return ws.last
}

func (ws *waiters) remove(number uint64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.all, number)
}

// addEnded adds the jobs of a waiter's notices that a result lacks, because the queue keeps no history. first is the wait's first
// result: a leader that ends a job without reading it does not know its id.
func (ws *waiters) addEnded(w *waiter, r *tracker.Result, first []tracker.Found, most int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, job := range w.ended {
		if i := slices.IndexFunc(first, func(f tracker.Found) bool { return same(&f.Job, &job) }); i >= 0 && job.EnqueuedAt.IsZero() {
			job.ID, job.Delayed, job.EnqueuedAt = first[i].Job.ID, first[i].Job.Delayed, first[i].Job.EnqueuedAt
		}
		if len(r.Found) < most && !slices.ContainsFunc(r.Found, func(f tracker.Found) bool { return same(&f.Job, &job) }) {
			r.Found = append(r.Found, tracker.Found{Job: job})
		}
	}
}

// Notice takes a message on the finder's inbox. It does not block.
func (f *Finder) Notice(data []byte) {
	var n tracker.Notice
	if json.Unmarshal(data, &n) != nil {
		return
	}
	f.waiters.mu.Lock()
	defer f.waiters.mu.Unlock()
	if w := f.waiters.all[n.Waiter]; w != nil {
		if len(w.ended) < api.MaxJobsPage {
			w.ended = append(w.ended, n.Job)
		}
		loop.Signal(w.wake)
	}
}

// Wake has the waiters of a queue ask again, or with "" those of all queues, when notices may not reach them. It does not block.
func (f *Finder) Wake(queue string) {
	f.waiters.mu.Lock()
	defer f.waiters.mu.Unlock()
	for _, w := range f.waiters.all {
		if queue == "" || w.queue == queue {
			loop.Signal(w.wake)
		}
	}
}

// await is gather, repeated until all jobs of the result have ended or the time is up.
func (f *Finder) await(ctx context.Context, queue string, q tracker.Query, wait time.Duration) (tracker.Result, error) {
	if wait <= 0 {
		return f.gather(ctx, queue, q)
	}
	w, until := &waiter{queue: queue, wake: make(chan struct{}, 1)}, time.Now().Add(wait)
	q.Watch = &tracker.Watch{Inbox: f.Inbox, Waiter: f.waiters.add(w), For: wait}
	defer f.waiters.remove(q.Watch.Waiter)
	last, err := f.gather(ctx, queue, q)
	if err != nil {
		return last, err
	}
	first := last.Found
	for q.Watch.For > 0 && slices.ContainsFunc(last.Found, func(f tracker.Found) bool { return f.Open }) {
		sleep := time.Until(until)
		for _, found := range last.Found {
			if found.ExpiresIn > 0 && err == nil {
				sleep = min(sleep, found.ExpiresIn)
			}
		}
		if err != nil { // the agent logs the outage itself
			sleep = min(sleep, outagePause)
		}
		select {
		case <-w.wake:
		case <-time.After(sleep):
		case <-ctx.Done():
			return last, nil
		}
		q.Watch.For = time.Until(until)
		var r tracker.Result
		if r, err = f.gather(ctx, queue, q); err == nil {
			last = r
		}
	}
	f.waiters.addEnded(w, &last, first, q.Max)
	return last, err
}
