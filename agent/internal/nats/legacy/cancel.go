package legacy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

const (
	// reportBatchSize is how many ended jobs one report has.
	reportBatchSize = 64
	// cancelMargin is how long before its time a single job can be cancelled, at the latest: its deletion has to be confirmed by then.
	cancelMargin = 250 * time.Millisecond
)

// Canceller ends delayed jobs under a leader that does not decide about them. It deletes them, and then tells that leader.
type Canceller struct {
	*delays.Delays
	// Ended tells the queue's leader of jobs that ended while they were delayed. It blocks briefly.
	Ended func(queue string, jobs []api.Job)
}

// Cancel ends the job with a handle in a state, and reports whether it did. It does not if there is no such job, or if its time has come,
// or is about to. token is that of its key, or "*". After [wire.ErrOutcomeUnknown] the job may be gone: ask again.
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
	if time.Since(began) >= left { // JetStream may have been about to bring it
		return false, wire.Explain(wire.ErrOutcomeUnknown, "the job became due while it was being cancelled")
	}
	c.report(q, c.endedJob(q, m, state))
	return true, nil
}

// CancelAll cancels the jobs with a request's key and id, up to its Max. It returns how many it removed, also with an error, after which
// asking again is safe. One that is moved into its queue at that moment can be there afterwards.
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
			err = nil // then there are none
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

// endedJob describes a delayed message that will never enter its queue.
func (c Canceller) endedJob(q config.Queue, s *wire.Stored, state api.JobState) api.Job {
	described, _ := c.Job(q.Name, s)
	job := delays.Show(&q, &described.Job)
	job.State, job.EnqueuedAt, job.NextAt, job.EndedAt = state, s.Time.UTC(), time.Time{}, time.Now().UTC()
	return job
}

// report frees the ids of jobs that ended in the same state, and tells the queue's leader.
func (c Canceller) report(q config.Queue, jobs ...api.Job) {
	if len(jobs) == 0 {
		return
	}
	if jobs[0].State != api.JobReplaced {
		Marks{c.Delays}.Release(q, jobs)
	}
	c.Ended(q.Name, jobs)
}
