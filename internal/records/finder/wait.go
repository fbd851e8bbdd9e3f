package finder

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// outagePause is the delay before a waiter repeats its query after an error.
const outagePause = time.Second

// waiter is the state of a caller that waits for jobs to end. It uses a goroutine only while its query runs, because
// thousands of callers may be waiting.
type waiter struct {
	queue string
	next  *time.Timer // starts the next query

	// Guarded by waiters.mu.
	ended    []api.Job // the jobs that leaders have announced as ended
	querying bool
	woken    bool // a wake-up arrived while the query was running
}

// wakeLocked makes the waiter repeat its query, either immediately or as soon as the running query returns.
func (w *waiter) wakeLocked() {
	w.woken = w.querying
	if !w.querying {
		w.next.Reset(0)
	}
}

// waiters is the registry of the callers that are waiting for jobs to end. Each caller has a number, which the leader
// includes in its notifications to that caller.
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

// addEnded completes a query's result with the jobs whose end the leader has announced to the waiter. Such jobs are
// missing from the result if the queue keeps no history. The result grows to at most q.Max jobs.
//
// A leader that ends a job without reading its message does not know details such as the job's id. addEnded copies
// those details from the jobs that the waiter's first query returned.
func (ws *waiters) addEnded(w *waiter, r *tracker.Result, first []tracker.Found, q *tracker.Query) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, job := range w.ended {
		// Until it has read a job, the leader also follows it for an id with the same hash. A notice can have a shortened id.
		if q.ID != "" && job.ID != "" && job.ID != q.ID && job.ID != history.Shortened(api.Job{ID: q.ID}).ID {
			continue
		}
		if i := slices.IndexFunc(first, func(f tracker.Found) bool { return isSameJob(&f.Job, &job) }); i >= 0 && job.EnqueuedAt.IsZero() {
			job.ID, job.Kind, job.Delayed, job.EnqueuedAt = first[i].Job.ID, first[i].Job.Kind, first[i].Job.Delayed, first[i].Job.EnqueuedAt
			job.Lock, job.LockLimit = first[i].Job.Lock, first[i].Job.LockLimit
		}
		if len(r.Found) < q.Max && !slices.ContainsFunc(r.Found, func(f tracker.Found) bool { return isSameJob(&f.Job, &job) }) {
			r.Found = append(r.Found, tracker.Found{Job: job})
		}
	}
}

// Notice handles a message on the finder's inbox, in which a leader announces that a job has ended. It wakes the caller
// that waits for the job, and does not block.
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
		w.wakeLocked()
	}
}

// Wake tells every caller that is waiting for jobs of the named queue to repeat its query. An empty name means all
// queues. Call it when notifications from the leader might have been lost. It does not block.
func (f *Finder) Wake(queue string) {
	f.waiters.mu.Lock()
	defer f.waiters.mu.Unlock()
	for _, w := range f.waiters.all {
		if queue == "" || w.queue == queue {
			w.wakeLocked()
		}
	}
}

// await runs a query, and repeats it until all jobs in the result have ended or the given duration has passed. It
// blocks until then.
func (f *Finder) await(ctx context.Context, queue string, q tracker.Query, wait time.Duration) (r tracker.Result, err error) {
	if wait <= 0 {
		return f.collect(ctx, queue, q)
	}
	done := make(chan struct{})
	f.awaitAsync(ctx, queue, q, wait, func(last tracker.Result, lastErr error) {
		r, err = last, lastErr
		close(done)
	})
	<-done
	return r, err
}

// asyncWait holds the state of one call of awaitAsync. The wait consists of rounds, each of which runs the query once.
// Rounds never overlap.
type asyncWait struct {
	waiter
	finder *Finder
	ctx    context.Context
	query  tracker.Query
	until  time.Time
	first  []tracker.Found // the jobs in the first result
	last   *tracker.Result // the latest result; nil before the first
	done   func(tracker.Result, error)
}

// awaitAsync repeats a query in the background, until all jobs in the result have ended or the given duration has
// passed. It then calls the callback once, on a new goroutine, so the callback is allowed to block.
func (f *Finder) awaitAsync(ctx context.Context, queue string, q tracker.Query, wait time.Duration, done func(tracker.Result, error)) {
	w := &asyncWait{queue: queue, finder: f, ctx: ctx, query: q, until: time.Now().Add(wait)}
	w.next = time.AfterFunc(math.MaxInt64, w.runRound)
	watch := &tracker.Watch{Inbox: f.Inbox}
	w.query.Watch = watch
	wake := func() {
		f.waiters.mu.Lock()
		defer f.waiters.mu.Unlock()
		w.wakeLocked()
	}
	w.querying = true // prevents a round from starting until setup is complete
	watch.Waiter = f.waiters.add(&w.waiter)
	unbind := context.AfterFunc(ctx, wake)
	w.done = func(r tracker.Result, err error) {
		unbind()
		f.waiters.remove(watch.Waiter)
		go done(r, err)
	}
	w.scheduleRound(0)
}

// runRound sends the waiting caller's query once more, unless the query is already running. After the wait has
// finished, the querying flag stays set, so that no timer or notification can send the query again.
func (w *asyncWait) runRound() {
	f := w.finder
	f.waiters.mu.Lock()
	twice := w.querying
	w.querying, w.woken = true, w.querying
	f.waiters.mu.Unlock()
	if twice {
		return
	}
	if w.last != nil && w.ctx.Err() != nil {
		w.done(*w.last, nil)
		return
	}
	f.collectAsync(w.ctx, w.queue, w.nextQuery, w.handleResult)
}

// nextQuery returns the query to send now, with the remaining wait time filled in.
func (w *asyncWait) nextQuery() tracker.Query {
	w.query.Watch.For = time.Until(w.until)
	return w.query
}

// handleResult processes one result of a waiting caller's query. It finishes the wait if all jobs have ended, if the
// time is up, or if the very first query has failed. Otherwise it schedules the query to run again.
func (w *asyncWait) handleResult(r tracker.Result, err error) {
	f := w.finder
	if w.last == nil {
		w.first = r.Found
	}
	if err == nil {
		w.last = &r
	} else if w.last == nil {
		w.done(r, err)
		return
	}
	isOver := w.query.Watch.For <= 0 || err != nil && !time.Now().Before(w.until)
	if isOver || !slices.ContainsFunc(w.last.Found, func(f tracker.Found) bool { return f.Open }) {
		f.waiters.addEnded(&w.waiter, w.last, w.first, &w.query)
		w.done(*w.last, err)
		return
	}
	sleep := time.Until(w.until)
	for _, found := range w.last.Found {
		if found.ExpiresIn > 0 && err == nil {
			sleep = min(sleep, found.ExpiresIn)
		}
	}
	if err != nil { // the agent logs the outage itself
		sleep = min(sleep, outagePause)
	}
	if w.ctx.Err() != nil { // the context may have ended before the first round
		sleep = 0
	}
	w.scheduleRound(sleep)
}

// scheduleRound schedules the query to run again after the given delay. If a wake-up arrived while the last query was
// running, the query runs again immediately.
func (w *asyncWait) scheduleRound(sleep time.Duration) {
	w.finder.waiters.mu.Lock()
	defer w.finder.waiters.mu.Unlock()
	if w.woken {
		sleep = 0
	}
	w.querying, w.woken = false, false
	w.next.Reset(sleep)
}
