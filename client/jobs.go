package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// jobWait is how long one request of Wait stays open.
const jobWait = 5 * time.Minute

// JobRef names one job, by Seq or by ID.
type JobRef struct {
	Seq uint64  // as Publish returned it; a delayed job has none yet
	ID  string  // of several jobs with this ID, the newest is meant
	Key *string // with ID: the tenant, as in new("acme"). If it is nil, a lookup searches all tenants, but CancelJob matches only jobs without a tenant
}

func (r JobRef) check() error {
	if (r.Seq == 0) == (r.ID == "") || r.Seq != 0 && r.Key != nil {
		return errors.New("client: name a job either by Seq, or by ID and Key")
	}
	return nil
}

// Job returns a job's state, attempts, progress and output. An *Error with unknown_job means that there is no such job, or that it
// has ended and is not in the queue's history.
func (c *Client) Job(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	return c.lookUp(ctx, queue, ref, 0)
}

// JobWithPayload is Job with the payload, its content type and its headers, if the job has not ended or is a dead letter. It is for
// those who may pull from the queue.
func (c *Client) JobWithPayload(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	return c.find(ctx, queue, ref, api.JobQuery{Payload: true})
}

// Wait blocks until a job has ended, in whatever state, or ctx ends. It does not poll, and once it has found the job it waits through
// an outage of the agent or of NATS. Give the queue a history: without one, a job that ended before the call is unknown_job.
// Any number of goroutines may wait: beyond the first few, they share a connection.
func (c *Client) Wait(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	if err := ref.check(); err != nil {
		return nil, err
	}
	job, err := c.await(ctx, queue, ref, 0)
	for isOverloaded(err) {
		sleep(ctx, jitter(maxBackoff))
		job, err = c.await(ctx, queue, ref, 0)
	}
	if err != nil {
		return nil, err
	}
	if ref.ID != "" {
		ref.Key = &job.Key
	}
	for failing := false; !job.State.Ended(); {
		next, err := c.await(ctx, queue, ref, jobWait)
		switch {
		case err == nil:
			job = next
		case !IsRetryable(err):
			return nil, err
		case !failing:
			slog.Warn("client: the agent does not answer, still waiting for the job", "queue", queue, "seq", job.Seq, "error", err)
		}
		failing = err != nil
		if !job.State.Ended() {
			sleep(ctx, jitter(maxBackoff))
		}
	}
	return job, nil
}

func isOverloaded(err error) bool {
	refusal, ok := errors.AsType[*api.Error](err)
	return ok && refusal.Code == api.CodeOverloaded
}

func (c *Client) lookUp(ctx context.Context, queue string, ref JobRef, wait time.Duration) (*api.Job, error) {
	return c.find(ctx, queue, ref, api.JobQuery{Wait: wait})
}

// find looks one job up, with the options of a query.
func (c *Client) find(ctx context.Context, queue string, ref JobRef, q api.JobQuery) (*api.Job, error) {
	if err := ref.check(); err != nil {
		return nil, err
	}
	if ref.Seq != 0 {
		return get[api.Job](ctx, c, queuePath(queue)+"/jobs/"+strconv.FormatUint(ref.Seq, 10)+"?"+encodeJobQuery(q))
	}
	q.ID, q.Key = ref.ID, ref.Key
	list, err := c.Jobs(ctx, queue, q)
	if err != nil {
		return nil, err
	}
	if len(list.Jobs) == 0 {
		hint := cmp.Or(list.Note, "check the id and the key")
		return nil, &api.Error{Code: api.CodeUnknownJob, Message: fmt.Sprintf("queue %s has no job with id %q: %s", queue, ref.ID, hint)}
	}
	return &list.Jobs[0], nil
}

// Jobs returns one page of a queue's jobs. For the next page, pass the answer's Next as q.After.
func (c *Client) Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error) {
	return get[api.JobList](ctx, c, queuePath(queue)+"/jobs?"+encodeJobQuery(q))
}

func encodeJobQuery(q api.JobQuery) string {
	query := url.Values{}
	for name, value := range map[string]string{"id": q.ID, "state": string(q.State), "kind": q.Kind, "max": formatOptional(q.Max), "after": q.After} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Key != nil {
		query.Set("key", *q.Key)
	}
	if q.Wait > 0 {
		query.Set("wait", q.Wait.String())
	}
	if q.Payload {
		query.Set("payload", "true")
	}
	return query.Encode()
}

// CancelJob cancels one job through the app socket, which the queue must allow with app_cancel. A waiting job is removed, and
// the context of a running one ends. Here an ID without a Key means the job that has no key. Operators use Cancel.
func (c *Client) CancelJob(ctx context.Context, queue string, ref JobRef) (*api.Cancelled, error) {
	if err := ref.check(); err != nil {
		return nil, err
	}
	body := api.CancelRequest{Seq: ref.Seq, ID: ref.ID, Key: ref.Key}
	return call[api.Cancelled](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/jobs/cancel", json: body})
}

// PurgeJobs removes all waiting jobs through the app socket, which the queue must allow with app_cancel: true. Delayed and running jobs
// stay. Operators use Purge.
func (c *Client) PurgeJobs(ctx context.Context, queue string) (*api.Purged, error) {
	return call[api.Purged](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/jobs/purge"})
}

// Job is Client.Job with the agent that Publish uses.
func Job(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Job(ctx, queue, ref)
}

// Wait is Client.Wait with the agent that Publish uses.
func Wait(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Wait(ctx, queue, ref)
}

// Jobs is Client.Jobs with the agent that Publish uses.
func Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Jobs(ctx, queue, q)
}

// CancelJob is Client.CancelJob with the agent that Publish uses.
func CancelJob(ctx context.Context, queue string, ref JobRef) (*api.Cancelled, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.CancelJob(ctx, queue, ref)
}
