package finder

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

const (
	defaultPage = 100
	// pageBytes limits the total size of the job outputs in a page. A page ends early once it exceeds this size.
	pageBytes = 16 << 20
	// progressTimeout is how long a query's cursor may stay in the same place while the leader builds an index.
	progressTimeout = 2 * time.Minute
	// pollPause is the delay before a query that made no progress is sent again.
	pollPause = 5 * time.Millisecond
)

// Finder looks up and cancels jobs by sending queries to the leaders of their queues. Its exported fields must not
// change after the first call. It is safe for concurrent use.
type Finder struct {
	// Lead sends a request to a queue's leader. If the queue has no leader, it keeps trying for a few seconds.
	Lead func(ctx context.Context, queue string, d leader.Do) (*leader.Answer, error)
	// Inbox is the NATS subject on which leaders announce that a job has ended. Pass its messages to Notice.
	Inbox string

	waiters  waiters
	limiters sync.Map // queue name -> *queryLimiter
}

// collectAsync runs [Finder.collect] on the queue's pool of goroutines, and returns immediately. When a goroutine is
// free, it calls q to build the query. It then passes the result to the second callback, exactly once. That callback
// must not block, because other callers share the goroutine.
func (f *Finder) collectAsync(ctx context.Context, queue string, q func() tracker.Query, then func(tracker.Result, error)) {
	limiter := f.limiterFor(queue)
	place := limiter.newTicket()
	limiter.pool.submit(func() {
		if err := limiter.checkTicket(place); err != nil {
			then(tracker.Result{}, err)
			return
		}
		then(f.collect(ctx, queue, q()))
	})
}

// sendQuery sends one query to the tracker at the queue's leader and decodes the result. It first waits for a free slot
// in the queue's limiter.
func (f *Finder) sendQuery(ctx context.Context, queue string, q tracker.Query) (r tracker.Result, err error) {
	limiter := f.limiterFor(queue)
	if q.Scan != nil {
		if err := limiter.scans.Acquire(ctx, 1); err != nil {
			return r, err
		}
		defer limiter.scans.Release(1)
	}
	var answer *leader.Answer
	err = limiter.run(ctx, func() (err error) {
		answer, err = f.Lead(ctx, queue, leader.Do{Jobs: tracker.Encode(q)})
		return err
	})
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(answer.Jobs, &r); err != nil {
		r.Error = "the leader's answer cannot be read: " + err.Error()
	}
	if r.Error != "" {
		return r, &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("the lookup in queue %s failed: %s; try again in a moment", queue, r.Error)}
	}
	if err := checkApplied(queue, answer.Leader, q.Scan, r.Applied); err != nil {
		return tracker.Result{}, err
	}
	return r, nil
}

// collect gathers one page of jobs by sending a query to the leader repeatedly. It stops when it has q.Max jobs, when
// the page is too large, or when there are no more jobs. The counts of cancelled jobs in the result are valid even if
// collect returns an error.
func (f *Finder) collect(ctx context.Context, queue string, q tracker.Query) (all tracker.Result, err error) {
	if q.Scan != nil {
		return f.collectScanned(ctx, queue, q)
	}
	limit, size := q.Max, 0
	askForRest := func() {
		q.Max = limit + 1 - len(all.Found)          // one extra job shows whether there is a next page
		if !q.Since.IsZero() || !q.Until.IsZero() { // Max counts the jobs that the leader reads, and most may lie outside the period
			q.Max = max(q.Max, defaultPage)
		}
	}
	askForRest()
	err = f.walk(ctx, queue, &q, func(r *tracker.Result) bool {
		all.Cancelled.Waiting += r.Cancelled.Waiting
		all.Cancelled.Running += r.Cancelled.Running
		for _, found := range r.Found {
			if n := len(all.Found); n == limit || size > pageBytes {
				all.Next = new(all.Found[n-1].At)
				return false
			}
			size += len(found.Job.Output)
			all.Found = appendOrReplace(all.Found, found)
		}
		askForRest()
		return true
	})
	return all, err
}

// walk sends a query to the leader again and again, each time with the cursor of the last result. It passes each result
// to take, even one that comes with an error. take may change the query, and returns false to stop the walk.
func (f *Finder) walk(ctx context.Context, queue string, q *tracker.Query, take func(*tracker.Result) (more bool)) error {
	for moved := time.Now(); ; {
		r, err := f.sendQuery(ctx, queue, *q)
		switch {
		case !take(&r):
			return nil
		case err != nil || r.Next == nil:
			return err
		case *r.Next != q.After:
			q.After, moved = *r.Next, time.Now()
		case ctx.Err() != nil:
			return ctx.Err()
		case time.Since(moved) > progressTimeout:
			return &api.Error{Code: api.CodeOverloaded, Message: "the leader of queue " + queue + " is still indexing its jobs: try again"}
		default:
			time.Sleep(pollPause)
		}
	}
}

// appendOrReplace appends a job to list, and removes any earlier entry for the same job. A job can be found twice if
// its state changes between two reads.
func appendOrReplace(list []tracker.Found, next tracker.Found) []tracker.Found {
	for i := range list {
		if isSameJob(&list[i].Job, &next.Job) {
			list = slices.Delete(list, i, i+1)
			break
		}
	}
	return append(list, next)
}

// isSameJob reports whether a and b describe the same job. It compares their sequences if both have one, and otherwise
// their delay handles.
func isSameJob(a, b *api.Job) bool {
	if a.Seq > 0 && b.Seq > 0 {
		return a.Seq == b.Seq
	}
	return a.Delayed != "" && a.Delayed == b.Delayed
}

// Job returns the job with the given sequence. If the wait duration is positive, Job first waits up to that long for
// the job to end. If ctx ends during the wait, Job returns the last known state of the job.
func (f *Finder) Job(ctx context.Context, def config.Queue, seq uint64, wait time.Duration) (*api.Job, error) {
	if seq > 0 {
		r, err := f.await(ctx, def.Name, tracker.Query{Seq: seq, Max: 1}, wait)
		if err != nil {
			return nil, err
		}
		if len(r.Found) > 0 {
			return &jobsOf(r)[0], nil
		}
	}
	return nil, unknownJob(&def, fmt.Sprint(seq))
}

func unknownJob(def *config.Queue, which string) error {
	return &api.Error{Code: api.CodeUnknownJob, Message: fmt.Sprintf("queue %s has no job %s; %s", def.Name, which, retentionNote(def))}
}

// Follow is the non-blocking form of [Finder.Job]. It finds the job with the sequence w.Seq, or the newest job with the
// id w.ID if w.Seq is 0. It waits for that job to end, for at most the given duration. It then calls the callback once,
// on a new goroutine, so the callback is allowed to block.
func (f *Finder) Follow(ctx context.Context, def *config.Queue, w *api.JobWait, wait time.Duration, done func(*api.Job, error)) {
	q := tracker.Query{Seq: w.Seq, Max: 1}
	if w.Seq == 0 {
		q = tracker.Query{ID: w.ID, Key: w.Key, Max: defaultPage}
	}
	answer := func(r tracker.Result, err error) {
		switch {
		case err != nil:
			done(nil, err)
		case len(r.Found) > 0:
			done(new(slices.MaxFunc(jobsOf(r), func(a, b api.Job) int { return a.EnqueuedAt.Compare(b.EnqueuedAt) })), nil)
		case w.Seq > 0:
			done(nil, unknownJob(def, fmt.Sprint(w.Seq)))
		default:
			done(nil, unknownJob(def, fmt.Sprintf("with id %q", w.ID)))
		}
	}
	if wait <= 0 {
		f.collectAsync(ctx, def.Name, func() tracker.Query { return q }, func(r tracker.Result, err error) { go answer(r, err) })
		return
	}
	f.awaitAsync(ctx, def.Name, q, wait, answer)
}

// Jobs returns one page of the jobs that match q. If q.Wait is positive, it first waits up to that long for the jobs to
// end.
func (f *Finder) Jobs(ctx context.Context, def config.Queue, q api.JobQuery) (*api.JobList, error) {
	after, ok := tracker.ParseCursor(q)
	if !ok {
		return nil, &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(
			`after=%.64q is not a cursor of this list: pass the "next" value from the previous page, with the same filters`, q.After)}
	}
	if q.State == api.JobPaused && q.WithoutPaused {
		return &api.JobList{Jobs: []api.Job{}}, nil
	}
	query := queryOf(&q)
	query.After = after
	var list *api.JobList
	var err error
	if q.Slowest > 0 {
		list, err = f.slowest(ctx, def.Name, query, q.Slowest)
	} else {
		list, err = f.page(ctx, def.Name, query, q.Wait)
	}
	if err != nil {
		return nil, err
	}
	if len(list.Jobs) == 0 && (q.State == "" || q.State.Ended() && q.State != api.JobDead) {
		list.Note = retentionNote(&def)
	}
	if list.Unsearched > 0 && def.KeptPayload() == 0 {
		list.Note = noPayloadsNote
	}
	return list, nil
}

// queryOf returns the tracker's query for the first page of a list.
func queryOf(q *api.JobQuery) tracker.Query {
	f := selection.OfJobs(q)
	query := tracker.Query{
		ID: f.ID, Key: f.Key, State: f.State, Kind: f.Kind, Retries: f.Retries, Paused: f.Paused, Since: f.Since, Until: f.Until, Max: cmp.Or(q.Max, defaultPage),
	}
	if f.State == api.JobPaused {
		query.State, query.Paused = api.JobRetrying, new(true)
	}
	if scan := (tracker.Scan{Reason: f.Reason, Error: f.Error, Group: f.Group, Contains: f.Contains}); scan != (tracker.Scan{}) || q.Slowest > 0 {
		query.Scan = &scan
	}
	return query
}

func (f *Finder) page(ctx context.Context, queue string, q tracker.Query, wait time.Duration) (*api.JobList, error) {
	r, err := f.await(ctx, queue, q, wait)
	if err != nil {
		return nil, err
	}
	list := &api.JobList{Jobs: jobsOf(r), Unsearched: r.Unsearched}
	if r.Next != nil {
		list.Next = r.Next.String()
	}
	if q.ID != "" { // the tracker puts delayed jobs first
		slices.SortStableFunc(list.Jobs, func(a, b api.Job) int { return b.EnqueuedAt.Compare(a.EnqueuedAt) })
	}
	return list, nil
}

// Cancel cancels a tenant's unfinished jobs that have the given id. The key argument names the tenant, and nil matches
// all tenants. The returned counts are valid even if Cancel returns an error.
func (f *Finder) Cancel(ctx context.Context, queue, id string, key *string) (api.Cancelled, error) {
	r, err := f.collect(ctx, queue, tracker.Query{ID: id, Key: key, Cancel: true, Max: defaultPage})
	return r.Cancelled, err
}

// CancelDelayed asks the queue's leader to cancel the selected delayed jobs. The returned count is valid even if there
// is an error.
func (f *Finder) CancelDelayed(ctx context.Context, queue string, which tracker.Selection) (done api.Cancelled, err error) {
	for q, most := (tracker.Query{Delayed: &which}), which.Most; ; {
		r, err := f.sendQuery(ctx, queue, q)
		done.Waiting += r.Cancelled.Waiting
		if err != nil || r.Next == nil || most > 0 && done.Waiting >= most {
			return done, err
		}
		if err := ctx.Err(); err != nil {
			return done, err
		}
		q.After, which.Most = *r.Next, max(most-done.Waiting, 0)
	}
}

// jobsOf returns the jobs of a result, with a framework's retries marked. Their Attempts are never nil.
func jobsOf(r tracker.Result) []api.Job {
	jobs := make([]api.Job, len(r.Found))
	for i := range r.Found {
		jobs[i] = r.Found[i].Job
		jobs[i].Retry = names.IsRetryHandle(jobs[i].Delayed)
		if jobs[i].Attempts == nil {
			jobs[i].Attempts = []api.JobAttempt{}
		}
	}
	return jobs
}

// retentionNote returns a message that explains why a job that has ended may no longer be found.
func retentionNote(def *config.Queue) string {
	if def.History == nil {
		return "jobs that have ended are not kept: to keep them, add the history setting to the queue, such as history: 24h"
	}
	return fmt.Sprintf("the history keeps only the latest %d ended jobs, and for at most %s", def.History.MaxJobs, def.History.MaxAge)
}

// AllUnfinished returns the unfinished jobs that have the given id. A nil key matches all tenants.
func (f *Finder) AllUnfinished(ctx context.Context, queue string, key *string, id string) ([]api.Job, error) {
	var all []api.Job
	for q := (tracker.Query{ID: id, Key: key, Unfinished: true, Max: defaultPage}); ; {
		r, err := f.collect(ctx, queue, q)
		all = append(all, jobsOf(r)...)
		if err != nil || r.Next == nil {
			return all, err
		}
		q.After = *r.Next
	}
}

// Unfinished returns an unfinished job that has the given tenant and id, or nil if there is none.
func (f *Finder) Unfinished(ctx context.Context, queue, key, id string) (*api.Job, error) {
	r, err := f.collect(ctx, queue, tracker.Query{ID: id, Key: &key, Unfinished: true, Max: defaultPage})
	if err != nil || len(r.Found) == 0 {
		return nil, err
	}
	return &r.Found[0].Job, nil
}

// Reserve returns an unfinished job that has the given tenant and id. If there is none, it returns nil and reserves the
// id for one publish request, whose unique name is the last argument. Other publishers that try to reserve the id then
// wait until [Finder.Release] is called.
func (f *Finder) Reserve(ctx context.Context, queue, key, id, by string) (*api.Job, error) {
	for q := (tracker.Query{ID: id, Key: &key, Unfinished: true, Reserve: by, Max: 1}); ctx.Err() == nil; {
		r, err := f.sendQuery(ctx, queue, q)
		switch {
		case err != nil:
			return nil, err
		case len(r.Found) > 0:
			return &r.Found[0].Job, nil
		case r.Next != nil && *r.Next == q.After:
			time.Sleep(pollPause)
		case r.Next == nil:
			return nil, nil
		default:
			q.After = *r.Next
		}
	}
	return nil, &api.Error{Code: api.CodeOverloaded, Message: "the leader of queue " + queue + " is still looking for a job with this id: try again"}
}

// Release ends a reservation made by [Finder.Reserve]. It ignores errors, because the reservation also expires by
// itself.
func (f *Finder) Release(ctx context.Context, queue, key, id, by string) {
	_, _ = f.sendQuery(ctx, queue, tracker.Query{ID: id, Key: &key, Reserve: by, Release: true})
}
