package broker

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/config"
)

// publishUnique stores a job unless its id has an unfinished one.
func (c *Client) publishUnique(q *config.Queue, p Publication, done func(Receipt, error)) {
	store := func() (Receipt, error) { return c.storeAndWait(time.Now(), q, &p) }
	c.unlessHeld(q, &p, store, done)
}

// ErrIDHeld says that a dead letter was not retried, because it was published with [api.DedupUnfinished] and a newer job has its id.
var ErrIDHeld = errors.New("broker: the id has an unfinished job")

// RetryDead is [deadletters.Letters.Retry] under the rule of the dead letter's id.
func (c *Client) RetryDead(ctx context.Context, q *config.Queue, d *deadletters.Letter, level *int) (Receipt, error) {
	var tried bool
	retry := func() (Receipt, error) {
		tried = true
		if err := ctx.Err(); err != nil { // its caller has left while it waited for its turn
			return Receipt{}, err
		}
		ack, err := c.Dead.Retry(ctx, *q, d, level)
		return Receipt{Seq: ack.Sequence, Duplicate: ack.Duplicate}, err
	}
	if !d.Unique() {
		return retry()
	}
	r, err := wire.Await(ctx, func(done func(Receipt, error)) { c.unlessHeld(q, &Publication{Key: d.Key, ID: d.ID}, retry, done) })
	if err != nil || tried {
		return r, err
	}
	if r.Seq == 0 {
		return Receipt{}, ErrIDHeld
	}
	switch holder, err := c.wire.Read(ctx, c.names.Stream(q.Name), wire.Look{Seq: r.Seq}); {
	case err != nil:
		return Receipt{}, err
	case holder == nil || !d.RetriedAs(holder.Header):
		return Receipt{}, ErrIDHeld
	}
	return r, c.Dead.Retried(ctx, q.Name, d) // by an earlier call, which did not finish
}

// unlessHeld calls store unless the id of a publication has an unfinished job. Only the queue's leader knows that, so it lets one
// publisher of an id go ahead at a time.
func (c *Client) unlessHeld(q *config.Queue, p *Publication, store func() (Receipt, error), done func(Receipt, error)) {
	turns := []string{turnOf(q, p)}
	if q.SingleActiveConsumer {
		turns = append(turns, q.Name)
	} else if q.OrderedKeys {
		turns = append(turns, q.Name+"/"+p.Key)
	}
	c.replacing.take(func() {
		ctx, cancel := context.WithTimeout(context.Background(), ids.ReservedFor+leaderless)
		defer cancel()
		by := c.ownID()[0]
		holder, err := c.Jobs.Reserve(ctx, q.Name, p.Key, p.ID, by)
		if holder != nil {
			done(duplicateOf(holder), nil)
			return
		}
		var r Receipt
		reserved := err == nil
		if reserved {
			r, err = store()
			if errors.Is(err, wire.ErrOutcomeUnknown) && r.Seq == 0 { // it may yet be stored, so the next publisher has to wait
				done(r, err)
				return
			}
		}
		if reserved { // once the publisher has its answer, this agent may be stopped, so the reservation ends first
			defer done(r, err)
		} else {
			done(r, err)
		}
		ctx, cancel = context.WithTimeout(context.Background(), leaderless)
		defer cancel()
		c.Jobs.Release(ctx, q.Name, p.Key, p.ID, by)
	}, turns...)
}

func duplicateOf(job *api.Job) Receipt {
	if job.Seq == 0 {
		return Receipt{Delayed: job.Delayed, Level: job.Priority, Duplicate: true}
	}
	return Receipt{Seq: job.Seq, Level: job.Priority, Duplicate: true}
}
