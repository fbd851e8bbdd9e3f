package broker

import (
	"cmp"
	"context"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/records/stepstore"
)

// Steps returns the store for the steps of the named queue's jobs.
func (c *Client) Steps(queue string) *stepstore.Store {
	return &stepstore.Store{Wire: c.wire, Names: c.names, Queue: queue, Reads: c.stepReads}
}

// StepOwner returns the owner of the steps of the delivered job m. If only the job's token is known, it reads the job
// from the queue's stream. ok is false if the job is no longer there.
func (c *Client) StepOwner(ctx context.Context, def *config.Queue, m *Message) (_ stepstore.Owner, ok bool, err error) {
	if m.EnqueuedAt.IsZero() {
		m = &Message{Queue: m.Queue, Seq: m.Seq}
		if err := c.Describe(ctx, def, m); m.EnqueuedAt.IsZero() {
			return stepstore.Owner{}, false, err
		}
	}
	return stepstore.OwnerOf(m.Key, m.Seq, m.EnqueuedAt, m.StepsOf), true, nil
}

// KeepSteps prepares the dead letter d so that its retry continues its steps, if it has any. Errors wrap those of
// package wire, or are [stepstore.ErrFull] or [stepstore.ErrDropped]. The error is [deadletters.ErrNotFound] if the dead
// letter has gone since it was read, because its steps may have gone with it.
func (c *Client) KeepSteps(ctx context.Context, d *deadletters.Letter) error {
	owner := stepstore.OwnerOf(d.Key, d.Seq, d.EnqueuedAt, d.StepsOf)
	has, err := c.Steps(d.Queue).HoldForRetry(ctx, owner, d.Seq)
	if err != nil {
		return err
	}
	if still, err := c.Dead.At(ctx, d.Queue, d.Position); still == nil {
		return cmp.Or(err, deadletters.ErrNotFound)
	}
	if d.StepsOf = ""; has {
		d.StepsOf = owner.Job()
	}
	return nil
}

// passSteps records that the job with the given sequence continues the steps of the dead letter d.
func (c *Client) passSteps(ctx context.Context, d *deadletters.Letter, seq uint64) error {
	return c.Steps(d.Queue).AddHeir(ctx, stepstore.OwnerOf(d.Key, d.Seq, d.EnqueuedAt, d.StepsOf), seq)
}
