package broker

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Content reads a job's payload and headers. The job's state determines which stream is read. It returns nil if the job
// has left that stream, or has ended without a dead letter. Errors wrap [wire.ErrUnavailable] or
// [wire.ErrStreamMissing].
func (c *Client) Content(ctx context.Context, q *config.Queue, job *api.Job) (*api.Content, error) {
	var stored *wire.Stored
	var err error
	switch {
	case job.State == api.JobDead:
		return c.deadContent(ctx, q, job.Seq)
	case job.State.Ended():
	case job.Seq > 0:
		stored, err = c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: job.Seq})
	default:
		stored, err = c.readDelayed(ctx, q.Name, job)
	}
	return contentOf(q, stored), err
}

// deadContent reads the payload and headers of the permanently failed job with the given sequence. It returns nil if
// the job is no longer stored.
//
// Such a job moves between two streams: its dead letter is stored first, and then its message leaves the queue's
// stream. The job already counts as dead before this move. To find a job that is just moving, deadContent reads the
// dead letters, then the queue's stream, and then the dead letters again.
func (c *Client) deadContent(ctx context.Context, q *config.Queue, seq uint64) (*api.Content, error) {
	if content, err := c.letterContent(ctx, q.Name, seq); content != nil || err != nil {
		return content, err
	}
	if stored, err := c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: seq}); stored != nil || err != nil {
		return contentOf(q, stored), err
	}
	return c.letterContent(ctx, q.Name, seq)
}

func (c *Client) letterContent(ctx context.Context, queue string, seq uint64) (*api.Content, error) {
	switch letter, err := c.Dead.Get(ctx, queue, seq); {
	case errors.Is(err, deadletters.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	default:
		return &letter.Content, nil
	}
}

// contentOf returns the decompressed payload and the application headers of a stored message. It returns nil if stored
// is nil.
func contentOf(q *config.Queue, stored *wire.Stored) *api.Content {
	if stored == nil {
		return nil
	}
	return new(headers.Show(stored.Data, headers.Read(stored.Header), q.Limits.MaxPayload))
}

// readDelayed reads a job's message from the delay stream, and returns nil if it is not there. It tries the likely
// subjects first, because a wildcard makes the server search all delayed messages.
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
