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

// jobWait is how long each long-poll request of Wait stays open.
const jobWait = 5 * time.Minute

// JobRef identifies one job, by either Seq or ID.
type JobRef struct {
	Seq uint64 // the sequence that Publish returned; a delayed job has none yet
	ID  string // if several jobs have this ID, the newest is selected
	// Key selects the tenant of ID, as in new("acme"). If it is nil, only a job without a tenant matches.
	Key *string
	// AnyTenant makes a lookup or a wait search all tenants for ID. Key must then be nil. Calls that change a job refuse it.
	AnyTenant bool
}

// errAnyTenant is returned by the calls that change a job, because the same id can belong to unrelated jobs.
var errAnyTenant = errors.New("client: only lookups take AnyTenant: name the job by Seq, or by ID and Key")

func (r JobRef) check() error {
	if (r.Seq == 0) == (r.ID == "") || r.Key != nil && (r.Seq != 0 || r.AnyTenant) {
		return errors.New("client: name a job either by Seq, or by ID and Key")
	}
	return nil
}

// checkForChange is like check, for a call that changes the job.
func (r JobRef) checkForChange() error {
	if r.AnyTenant {
		return errAnyTenant
	}
	return r.check()
}

// tenantFilter returns the key that a lookup sends. Without one, the agent searches all tenants.
func (r JobRef) tenantFilter() *string {
	if r.Key == nil && r.ID != "" && !r.AnyTenant {
		return new("")
	}
	return r.Key
}

// explain adds to an unknown_job error that the lookup has not searched the tenants, if that is so.
func (r JobRef) explain(err error) error {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok || refusal.Code != api.CodeUnknownJob || r.ID == "" || r.Key != nil || r.AnyTenant {
		return err
	}
	explained := *refusal
	explained.Message += ". Without a key, only a job without a tenant matches: set Key, or AnyTenant"
	return &explained
}

// Job returns a job's state, attempts, progress and output. An *Error with unknown_job means that there is no such job, or that it
// has ended and is not in the queue's history.
func (c *Client) Job(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	return c.lookUp(ctx, queue, ref, 0)
}

// JobWithPayload is like [Client.Job], but also returns the payload, content type and headers of an unfinished job, a
// dead letter, or a done job if the queue sets history.max_payload. Otherwise the job's PayloadNote says why it has none.
// The caller needs permission to pull from the queue.
func (c *Client) JobWithPayload(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	return c.find(ctx, queue, ref, api.JobQuery{Payload: true})
}

// Wait blocks until a job has ended, successfully or not, and returns the job. It returns an error if ctx ends first.
//
// The agent notifies Wait, so it does not poll. Once it has found the job, it keeps waiting through an outage of the
// agent or of NATS. Unless the queue has a history, a job that ended before the call gives the error unknown_job. Any
// number of goroutines may call Wait; all but the first few share a connection.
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
		ref.Key, ref.AnyTenant = &job.Key, false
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

// lookUp returns one job. If wait is positive, the agent first waits up to that long for the job to end.
func (c *Client) lookUp(ctx context.Context, queue string, ref JobRef, wait time.Duration) (*api.Job, error) {
	return c.find(ctx, queue, ref, api.JobQuery{Wait: wait})
}

// find returns the job that ref identifies, using the options in q. It returns an unknown_job error if there is no such
// job.
func (c *Client) find(ctx context.Context, queue string, ref JobRef, q api.JobQuery) (*api.Job, error) {
	if err := ref.check(); err != nil {
		return nil, err
	}
	if ref.Seq != 0 {
		return get[api.Job](ctx, c, queuePath(queue)+"/jobs/"+strconv.FormatUint(ref.Seq, 10)+"?"+encodeJobQuery(q))
	}
	q.ID, q.Key = ref.ID, ref.tenantFilter()
	list, err := c.Jobs(ctx, queue, q)
	if err != nil {
		return nil, err
	}
	if len(list.Jobs) == 0 {
		hint := cmp.Or(list.Note, "check the id and the key")
		return nil, ref.explain(&api.Error{Code: api.CodeUnknownJob, Message: fmt.Sprintf("queue %s has no job with id %q: %s", queue, ref.ID, hint)})
	}
	return &list.Jobs[0], nil
}

// Jobs returns one page of a queue's jobs, of all tenants if q.Key is nil. For the next page, pass the response's
// Next as q.After.
func (c *Client) Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error) {
	if q.Contains != "" {
		return search[api.JobList](ctx, c, queuePath(queue)+"/jobs/search?"+encodeJobQuery(q), q.Contains)
	}
	return get[api.JobList](ctx, c, queuePath(queue)+"/jobs?"+encodeJobQuery(q))
}

// search makes a call that looks for a text in payloads. The text goes into the body, because addresses are logged.
func search[T any](ctx context.Context, c *Client, path, text string) (*T, error) {
	return call[T](ctx, c, request{method: http.MethodPost, path: path, json: api.Search{Contains: text}})
}

func encodeJobQuery(q api.JobQuery) string {
	query := url.Values{}
	for name, value := range map[string]string{
		"id": q.ID, "state": string(q.State), "kind": q.Kind, "reason": q.Reason, "error": q.Error, "group": q.Group,
		"slowest": formatOptional(q.Slowest), "max": formatOptional(q.Max), "after": q.After,
	} {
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
	if q.Retries {
		query.Set("retries", "true")
	}
	if q.WithoutPaused {
		query.Set("without_paused", "true")
	}
	for name, at := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !at.IsZero() {
			query.Set(name, at.UTC().Format(time.RFC3339Nano))
		}
	}
	return query.Encode()
}

// CancelJob cancels one job through the app socket. The queue must allow this with app_cancel. A waiting job is
// removed, and a running job's context is cancelled. An ID without a Key matches only a job without a tenant. Operators
// use [Client.Cancel] instead.
func (c *Client) CancelJob(ctx context.Context, queue string, ref JobRef) (*api.Cancelled, error) {
	if err := ref.checkForChange(); err != nil {
		return nil, err
	}
	body := api.CancelRequest{Seq: ref.Seq, ID: ref.ID, Key: ref.Key}
	return call[api.Cancelled](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/jobs/cancel", json: body})
}

// Rerun publishes a copy of a done job, and returns the copy's sequence. It needs the admin socket, and the queue's
// history.max_payload. An ID selects the newest ended job, and needs a Key if several tenants have that ID.
//
// Each call makes one copy, so look the id up before you repeat a call whose outcome is unknown. An *Error with
// not_rerunnable says why the job cannot run again.
func (c *Client) Rerun(ctx context.Context, queue string, ref JobRef) (*api.Rerun, error) {
	if err := ref.checkForChange(); err != nil {
		return nil, err
	}
	body := api.RerunRequest{Seq: ref.Seq, ID: ref.ID, Key: ref.Key}
	return call[api.Rerun](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/rerun", json: body})
}

// PlanRerun says which of the done jobs that q selects should run again, so that each piece of work runs once. It needs
// the admin socket, and changes nothing. q can have ID, Key, Kind, Since, Until, Error and Contains.
//
// To go on with an interrupted run, pass its token as resume, and its plan's Until in q. Otherwise pass "".
func (c *Client) PlanRerun(ctx context.Context, queue string, q api.JobQuery, resume string) (*api.RerunPlan, error) {
	if q.State == api.JobDone {
		q.State = ""
	}
	body := api.RerunSelection{Contains: q.Contains, Resume: resume}
	return call[api.RerunPlan](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/rerun/plan?" + encodeJobQuery(q), json: body})
}

// RerunBatch publishes a copy of each of up to [api.MaxRerunBatch] done jobs, in order. It needs the admin socket. A repeat
// with the same token stores no second copy within the queue's dedup_window. After that, ask [Client.PlanRerun] first.
func (c *Client) RerunBatch(ctx context.Context, queue string, batch api.RerunBatch) (*api.Reruns, error) {
	return call[api.Reruns](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/rerun/batch", json: batch})
}

// PurgeJobs removes all waiting jobs through the app socket. The queue must allow this with app_cancel: true. Delayed
// and running jobs are not affected. Operators use [Client.Purge] instead.
func (c *Client) PurgeJobs(ctx context.Context, queue string) (*api.Purged, error) {
	return call[api.Purged](ctx, c, request{method: http.MethodPost, path: queuePath(queue) + "/jobs/purge"})
}

// Job calls [Client.Job] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Job(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Job(ctx, queue, ref)
}

// Wait calls [Client.Wait] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Wait(ctx context.Context, queue string, ref JobRef) (*api.Job, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Wait(ctx, queue, ref)
}

// Jobs calls [Client.Jobs] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Jobs(ctx context.Context, queue string, q api.JobQuery) (*api.JobList, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Jobs(ctx, queue, q)
}

// CancelJob calls [Client.CancelJob] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func CancelJob(ctx context.Context, queue string, ref JobRef) (*api.Cancelled, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.CancelJob(ctx, queue, ref)
}
