package finder

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

const (
	// Each retry that ExplainRetries looks up costs one query. These constants bound the number of queries, how many run
	// at once, and their total time.
	maxExplained       = 100
	explainConcurrency = 4
	explainTimeout     = 3 * time.Second
)

// ExplainRetries adds to each of a framework's retries that has not started the job that it repeats, and that job's
// error. It leaves them out if the history lacks the job or a lookup fails, because the caller still needs the states.
//
// The note says why no retry has an error, if the queue keeps no history. Otherwise it is "".
func (f *Finder) ExplainRetries(ctx context.Context, def config.Queue, jobs []api.Job) (note string) {
	var retries []*api.Job
	for i := range jobs {
		if job := &jobs[i]; job.Retry && job.ID != "" && job.Attempt == 0 && !job.State.Ended() && len(retries) < maxExplained {
			retries = append(retries, job)
		}
	}
	if len(retries) == 0 {
		return ""
	}
	if def.History == nil {
		return "the errors that caused retries are not kept: to keep them, add the history setting to the queue, such as history: 24h"
	}
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	var lookups errgroup.Group
	lookups.SetLimit(explainConcurrency)
	for _, retry := range retries {
		lookups.Go(func() error { return f.explainRetry(ctx, def.Name, retry) })
	}
	_ = lookups.Wait() // see above
	return ""
}

// explainRetry finds the job that a retry repeats. That is the newest other job of its tenant with the same id, since a
// framework enqueues a retry only from the job before it.
func (f *Finder) explainRetry(ctx context.Context, queue string, retry *api.Job) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r, err := f.collect(ctx, queue, tracker.Query{ID: retry.ID, Key: &retry.Key, Max: 2})
	for i := range r.Found {
		job := &r.Found[i].Job
		if job.Delayed == retry.Delayed || job.Seq == 0 || retry.Seq > 0 && job.Seq > retry.Seq {
			continue
		}
		retry.RetryOf = job.Seq
		if n := len(job.Attempts); n > 0 {
			retry.RetryError = job.Attempts[n-1].Error
		}
		break
	}
	return err
}
