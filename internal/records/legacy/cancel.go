package legacy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// reportBatchSize is the maximum number of cancelled jobs in one report to the leader.
	reportBatchSize = 64
	// cancelMargin is the minimum time before a delayed job is due at which Cancel still accepts it. The deletion has
	// to be confirmed before the job is due.
	cancelMargin = 250 * time.Millisecond
)

// Canceller cancels delayed jobs when the queue's leader is too old to do so itself. It deletes the jobs from their
// stream, and then informs the leader.
type Canceller struct {
	*delays.Delays
	// Ended tells the queue's leader of jobs that ended while they were delayed. It blocks briefly.
	Ended func(queue string, jobs []api.Job)
}

// Cancel deletes the delayed job with the given handle, and tells the leader that the job has ended in the given state.
// The token argument is the job's encoded tenant, or "*" for any tenant.
//
// Cancel returns false if the job does not exist, is due, or is about to become due. After [wire.ErrOutcomeUnknown] the
// job might be gone, so the caller should ask again.
func (c Canceller) Cancel(ctx context.Context, q config.Queue, token, handle string, state api.JobState) (bool, error) {
	began := time.Now()
	info, err := c.Wire.Info(ctx, c.Names.DelayStream(q.Name), "", 0)
	if err != nil {
		return false, err
	}
	at, _ := names.ParseHandle(handle)
	left := at.Sub(info.Now)
	if left < cancelMargin {
		return false, nil
	}
	m, err := c.Next(ctx, q.Name, token, handle, 1)
	if m == nil {
		return false, err
	}
	removed, err := c.delete(ctx, q.Name, m.Seq)
	if !removed {
		return false, err
	}
	if time.Since(began) >= left { // JetStream may already have been delivering the job
		return false, wire.Explain(wire.ErrOutcomeUnknown, "the job became due while it was being cancelled")
	}
	c.report(q, c.endedJob(q, m, state))
	return true, nil
}

// CancelAll cancels up to r.Max delayed jobs that match the request's tenant and id. It returns how many jobs it
// removed, even if there is an error, and it is safe to retry. A job that is moving into its queue during the call
// might still arrive there.
func (c Canceller) CancelAll(ctx context.Context, q config.Queue, r api.CancelRequest) (n int, err error) {
	token := "*"
	if r.Key != nil {
		if token, err = names.EncodeKey(*r.Key); err != nil {
			return 0, err
		}
	}
	var ended []api.Job
	defer func() { c.report(q, ended...) }()
	for from := uint64(1); r.Max == 0 || n < r.Max; {
		m, err := c.Next(ctx, q.Name, token, "*", from)
		if errors.Is(err, wire.ErrStreamMissing) {
			err = nil // without the stream, there are no delayed jobs
		}
		if m == nil {
			return n, err
		}
		from = m.Seq + 1
		job := c.endedJob(q, m, api.JobCancelled)
		if r.ID != "" && job.ID != r.ID {
			continue
		}
		removed, err := c.delete(ctx, q.Name, m.Seq)
		if err != nil {
			return n, err
		}
		if removed {
			n++
			ended = append(ended, job)
		}
		if len(ended) == reportBatchSize {
			c.report(q, ended...)
			ended = nil
		}
	}
	return n, nil
}

func (c Canceller) delete(ctx context.Context, queue string, seq uint64) (bool, error) {
	removed, err := c.Wire.Delete(ctx, c.Names.DelayStream(queue), seq)
	if err != nil {
		return false, fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
	}
	if removed {
		c.Counters.Cancelled.Add(1)
	}
	return removed, nil
}

// endedJob converts the stored message of a delayed job into the form that the API returns. It shows the job as ended
// in the given state, without having entered its queue.
func (c Canceller) endedJob(q config.Queue, s *wire.Stored, state api.JobState) api.Job {
	described, _ := c.Job(q.Name, s)
	job := delays.Show(&q, &described.Job)
	job.State, job.EnqueuedAt, job.NextAt, job.EndedAt = state, s.Time.UTC(), time.Time{}, time.Now().UTC()
	return job
}

// report tells the queue's leader that jobs have ended, and frees their ids unless they were replaced. All jobs must
// have the same state.
func (c Canceller) report(q config.Queue, jobs ...api.Job) {
	if len(jobs) == 0 {
		return
	}
	if jobs[0].State != api.JobReplaced {
		Marks{c.Delays}.Release(q, jobs)
	}
	c.Ended(q.Name, jobs)
}
