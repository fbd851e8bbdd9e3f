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
	"github.com/fairlead/fairlead/agent/internal/nats/tracker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/config"
)

const (
	defaultPage = 100
	// pageBytes ends a page early whose jobs have large outputs.
	pageBytes = 16 << 20
	// progressTimeout is how long a query may stay at one place, while the leader builds an index.
	progressTimeout = 2 * time.Minute
	// pollPause is the pause before it is asked again then.
	pollPause = 5 * time.Millisecond
)

// ErrOldLeader says that the queue's leader runs a version without a tracker. Nothing was done.
var ErrOldLeader = &api.Error{
	Code:    api.CodeBroker,
	Message: "the queue's leader runs an older version of Fairlead, which cannot look up jobs: finish the upgrade",
}

// Finder finds the jobs of an agent's queues. Its fields do not change. It is safe for several goroutines.
type Finder struct {
	// Lead asks a queue's leader; while there is none, for a few seconds.
	Lead func(ctx context.Context, queue string, d leader.Do) (*leader.Answer, error)
	// Inbox is the subject whose messages are given to Notice.
	Inbox string

	waiters  waiters
	limiters sync.Map // queue -> *turns
}

// collectAsync is gather without blocking. It calls then once. Other callers need the goroutine, so then must not block.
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

// sendQuery sends one query to a queue's tracker.
func (f *Finder) sendQuery(ctx context.Context, queue string, q tracker.Query) (r tracker.Result, err error) {
	var answer *leader.Answer
	err = f.limiterFor(queue).run(ctx, func() (err error) {
		answer, err = f.Lead(ctx, queue, leader.Do{Jobs: tracker.Encode(q)}.Optional())
		return err
	})
	if err != nil {
		return r, err
	}
	if answer.Jobs == nil {
		return r, ErrOldLeader
	}
	if err := json.Unmarshal(answer.Jobs, &r); err != nil {
		r.Error = "the leader's answer cannot be read: " + err.Error()
	}
	if r.Error != "" {
		return r, &api.Error{Code: api.CodeBroker, Message: fmt.Sprintf("the lookup in queue %s failed: %s; try again in a moment", queue, r.Error)}
	}
	return r, nil
}

// collect asks until it has q.Max jobs, or there are no more. Its counts of cancelled jobs hold also with an error.
func (f *Finder) collect(ctx context.Context, queue string, q tracker.Query) (all tracker.Result, err error) {
	limit, size, moved := q.Max, 0, time.Now()
	for {
		q.Max = limit + 1 - len(all.Found) // one more shows whether there is a next page
		r, err := f.sendQuery(ctx, queue, q)
		all.Cancelled.Waiting += r.Cancelled.Waiting
		all.Cancelled.Running += r.Cancelled.Running
		for _, found := range r.Found {
			if q.Kind != "" && found.Job.Kind != q.Kind || q.Unfinished && found.Job.State.Ended() { // an older leader has no such filters
				continue
			}
			if n := len(all.Found); n == limit || size > pageBytes {
				all.Next = new(all.Found[n-1].At)
				return all, nil
			}
			size += len(found.Job.Output)
			all.Found = appendOrReplace(all.Found, found)
		}
		switch {
		case err != nil || r.Next == nil:
			return all, err
		case *r.Next != q.After:
			q.After, moved = *r.Next, time.Now()
		case ctx.Err() != nil:
			return all, ctx.Err()
		case time.Since(moved) > progressTimeout:
			return all, &api.Error{Code: api.CodeOverloaded, Message: "the leader of queue " + queue + " is still indexing its jobs: try again"}
		default:
			time.Sleep(pollPause)
		}
	}
}

// appendOrReplace appends a job. One that has moved on between two reads takes the place of its earlier self.
func appendOrReplace(list []tracker.Found, next tracker.Found) []tracker.Found {
	for i := range list {
		if isSameJob(&list[i].Job, &next.Job) {
			list = slices.Delete(list, i, i+1)
			break
		}
	}
	return append(list, next)
}

func isSameJob(a, b *api.Job) bool {
	if a.Seq > 0 && b.Seq > 0 {
		return a.Seq == b.Seq
	}
	return a.Delayed != "" && a.Delayed == b.Delayed
}

// Job returns the job with a sequence, after waiting up to so long for its end. If ctx ends during the wait, it returns the job as
// it was last seen.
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

// Follow finds the job of a sequence, or the newest of an id, and waits as Job does, but without blocking. It calls done once, on a
// goroutine that done may keep.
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

// Jobs returns a page of jobs. It waits as Job does.
func (f *Finder) Jobs(ctx context.Context, def config.Queue, q api.JobQuery) (*api.JobList, error) {
	after, ok := tracker.ParseCursor(q)
	if !ok {
		return nil, &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(
			`after=%.64q is not a cursor of this list: pass the "next" value from the previous page, with the same filters`, q.After)}
	}
	query := tracker.Query{ID: q.ID, Key: q.Key, State: q.State, Kind: q.Kind, Max: cmp.Or(q.Max, defaultPage), After: after}
	r, err := f.await(ctx, def.Name, query, q.Wait)
	if err != nil {
		return nil, err
	}
	list := &api.JobList{Jobs: jobsOf(r)}
	if r.Next != nil {
		list.Next = r.Next.String()
	}
	if q.ID != "" { // the tracker puts delayed jobs first
		slices.SortStableFunc(list.Jobs, func(a, b api.Job) int { return b.EnqueuedAt.Compare(a.EnqueuedAt) })
	}
	if len(list.Jobs) == 0 && (q.State == "" || q.State.Ended() && q.State != api.JobDead) {
		list.Note = retentionNote(&def)
	}
	return list, nil
}

// Cancel cancels the unfinished jobs of an id, of one tenant or with a nil key of all. The counts hold also with an error.
func (f *Finder) Cancel(ctx context.Context, queue, id string, key *string) (api.Cancelled, error) {
	r, err := f.collect(ctx, queue, tracker.Query{ID: id, Key: key, Cancel: true, Max: defaultPage})
	return r.Cancelled, err
}

// CancelDelayed cancels delayed jobs. The count holds also with an error, which is [ErrOldLeader] under a leader that gives no rulings.
func (f *Finder) CancelDelayed(ctx context.Context, queue string, which tracker.Selection) (done api.Cancelled, err error) {
	for q, most := (tracker.Query{Delayed: &which}), which.Most; ; {
		r, err := f.sendQuery(ctx, queue, q)
		done.Waiting += r.Cancelled.Waiting
		if err == nil && !r.Selected && (r.Next == nil || *r.Next != q.After) { // else it only asks to wait
			return done, ErrOldLeader
		}
		if err != nil || r.Next == nil || most > 0 && done.Waiting >= most {
			return done, err
		}
		if err := ctx.Err(); err != nil {
			return done, err
		}
		q.After, which.Most = *r.Next, max(most-done.Waiting, 0)
	}
}

func jobsOf(r tracker.Result) []api.Job {
	jobs := make([]api.Job, len(r.Found))
	for i := range r.Found {
		jobs[i] = r.Found[i].Job
		if jobs[i].Attempts == nil {
			jobs[i].Attempts = []api.JobAttempt{}
		}
	}
	return jobs
}

// retentionNote says why an ended job may not be found.
func retentionNote(def *config.Queue) string {
	if def.History == nil {
		return "jobs that have ended are not kept: to keep them, add the history setting to the queue, such as history: 24h"
	}
	return fmt.Sprintf("the history keeps only the latest %d ended jobs, and for at most %s", def.History.MaxJobs, def.History.MaxAge)
}

// Unfinished returns an unfinished job of a tenant's id; nil if there is none.
func (f *Finder) Unfinished(ctx context.Context, queue, key, id string) (*api.Job, error) {
	r, err := f.collect(ctx, queue, tracker.Query{ID: id, Key: &key, Unfinished: true, Max: defaultPage})
	if err != nil || len(r.Found) == 0 {
		return nil, err
	}
	return &r.Found[0].Job, nil
}

// Reserve is Unfinished for a publisher, whose publish by names. After nil, other publishers that reserve the id wait until Release.
func (f *Finder) Reserve(ctx context.Context, queue, key, id, by string) (*api.Job, error) {
	for q := (tracker.Query{ID: id, Key: &key, Unfinished: true, Reserve: by, Max: 1}); ctx.Err() == nil; {
		r, err := f.sendQuery(ctx, queue, q)
		switch {
		case err != nil:
			return nil, err
		case r.Reserved && len(r.Found) > 0:
			return &r.Found[0].Job, nil
		case r.Next != nil && *r.Next == q.After:
			time.Sleep(pollPause)
		case !r.Reserved:
			return nil, errNoReservations
		case r.Next == nil:
			return nil, nil
		default:
			q.After = *r.Next
		}
	}
	return nil, &api.Error{Code: api.CodeOverloaded, Message: "the leader of queue " + queue + " is still looking for a job with this id: try again"}
}

var errNoReservations = &api.Error{
	Code:    api.CodeBroker,
	Message: `the queue's leader runs an older version of Fairlead, which does not support "Fairlead-Dedup: unfinished"; finish the upgrade`,
}

// Release ends a reservation. If that fails, it ends by itself.
func (f *Finder) Release(ctx context.Context, queue, key, id, by string) {
	_, _ = f.sendQuery(ctx, queue, tracker.Query{ID: id, Key: &key, Reserve: by, Release: true})
}
