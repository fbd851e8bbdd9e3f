package delays

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// reportedTogether is how many ended jobs one report has.
const reportedTogether = 64

// Job describes a delayed message.
func (d *Delays) Job(q config.Queue, s *wire.Stored) api.Job {
	one, _ := names.ParseDelayed(strings.TrimPrefix(s.Subject, d.Names.DelayPrefix(q.Name)))
	key, _ := names.DecodeKey(one.Token)
	return api.Job{
		Queue: q.Name, Delayed: one.Handle, ID: s.Header.Get(headers.ID), Key: key, Priority: levelOf(q, one),
		State: api.JobDelayed, EnqueuedAt: s.Time.UTC(), NextAt: one.At,
	}
}

// endedJob describes a delayed message that will never enter its queue.
func (d *Delays) endedJob(q config.Queue, s *wire.Stored, state api.JobState) api.Job {
	job := d.Job(q, s)
	job.State, job.NextAt, job.EndedAt = state, time.Time{}, time.Now().UTC()
	return job
}

// report frees the ids of jobs that ended in the same state, and tells the queue's leader.
func (d *Delays) report(q config.Queue, jobs ...api.Job) {
	if len(jobs) == 0 {
		return
	}
	if jobs[0].State != api.JobReplaced {
		d.Release(q, jobs)
	}
	if d.Ended != nil {
		d.Ended(q.Name, jobs)
	}
}

// Remove cancels a delayed message that the caller has read. It returns false if that was gone. One that is moved into its queue at
// that moment can be there afterwards. Errors wrap [wire.ErrOutcomeUnknown].
func (d *Delays) Remove(ctx context.Context, q config.Queue, s *wire.Stored) (bool, error) {
	removed, err := d.delete(ctx, q.Name, s.Seq)
	if removed {
		d.report(q, d.endedJob(q, s, api.JobCancelled))
	}
	return removed, err
}

func (d *Delays) delete(ctx context.Context, queue string, seq uint64) (bool, error) {
	removed, err := d.Wire.Delete(ctx, d.Names.DelayStream(queue), seq)
	if err != nil {
		return false, fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
	}
	if removed {
		d.Counters.Cancelled.Add(1)
	}
	return removed, nil
}

// CancelAll is Remove for the messages with a request's key and id, up to its Max. It returns how many it removed, also with an
// error, after which asking again is safe. It reads every message of the tenant, so cancel an id through the queue's leader if you can.
func (d *Delays) CancelAll(ctx context.Context, q config.Queue, r api.CancelRequest) (n int, err error) {
	token := "*"
	if r.Key != nil {
		if token, err = names.EncodeKey(*r.Key); err != nil {
			return 0, err
		}
	}
	var ended []api.Job
	defer func() { d.report(q, ended...) }()
	for look := (wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(q.Name) + "*.*." + token + ".*"}); r.Max == 0 || n < r.Max; look.Seq++ {
		m, err := d.Wire.Read(ctx, d.Names.DelayStream(q.Name), look)
		if errors.Is(err, wire.ErrStreamMissing) {
			err = nil // then there are none
		}
		if m == nil {
			return n, err
		}
		if look.Seq = m.Seq; r.ID != "" && m.Header.Get(headers.ID) != r.ID {
			continue
		}
		removed, err := d.delete(ctx, q.Name, m.Seq)
		if err != nil {
			return n, err
		}
		if removed {
			n++
			ended = append(ended, d.endedJob(q, m, api.JobCancelled))
		}
		if len(ended) == reportedTogether {
			d.report(q, ended...)
			ended = nil
		}
	}
	return n, nil
}
