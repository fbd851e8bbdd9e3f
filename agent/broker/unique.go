package broker

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/config"
)

// publishUnique stores a job unless its id has an unfinished one. Only the queue's leader knows that, so it lets one publisher of an id
// go ahead at a time.
func (c *Client) publishUnique(q *config.Queue, p Publication, done func(Receipt, error)) {
	turns := []string{turnOf(q, &p)}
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
		if err == nil {
			r, err = c.storeAndWait(time.Now(), q, p)
			if errors.Is(err, wire.ErrOutcomeUnknown) { // it may yet be stored, so the next publisher has to wait
				done(r, err)
				return
			}
		}
		done(r, err)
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
