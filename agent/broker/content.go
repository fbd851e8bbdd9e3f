package broker

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// Content reads what a job carries, from the stream that its state points to. It returns nil if the job has left that stream, or has
// ended without a dead letter. Errors wrap [wire.ErrUnavailable] or [wire.ErrStreamMissing].
func (c *Client) Content(ctx context.Context, q *config.Queue, job *api.Job) (*api.Content, error) {
	var stored *wire.Stored
	var err error
	switch {
	case job.State == api.JobDead:
		letter, err := c.Dead.Get(ctx, q.Name, job.Seq)
		if errors.Is(err, deadletters.ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return &letter.Content, nil
	case job.State.Ended():
	case job.Seq > 0:
		stored, err = c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: job.Seq})
	default:
		stored, err = c.readDelayed(ctx, q.Name, job)
	}
	if stored == nil {
		return nil, err
	}
	return new(headers.Show(stored.Data, headers.Read(stored.Header), q.Limits.MaxPayload)), nil
}

// readDelayed reads a delayed job. It tries the likely subjects first, because a wildcard makes the server search all delayed messages.
func (c *Client) readDelayed(ctx context.Context, queue string, job *api.Job) (*wire.Stored, error) {
	token, err := names.EncodeKey(job.Key)
	if err != nil {
		return nil, err
	}
	for _, class := range []string{names.Class(job.Priority), names.NoPriority} {
		subject := c.names.DelayPrefix(queue) + names.Delayed{Class: class, Token: token, Handle: job.Delayed}.Subject()
		if stored, err := c.wire.Read(ctx, c.names.DelayStream(queue), wire.Look{Seq: 1, Filter: subject}); stored != nil || err != nil {
			return stored, err
		}
	}
	return c.Delays.Next(ctx, queue, token, job.Delayed, 1)
}
