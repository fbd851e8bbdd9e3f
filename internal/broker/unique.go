package broker

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// ErrIDHeld means that a dead letter was not retried, because it was published with [api.DedupUnfinished] and a newer
// unfinished job has its id.
var ErrIDHeld = errors.New("an unfinished job already has this id")

// RetryDead moves the dead letter d back into the queue q, like [deadletters.Letters.Retry]. If the job was published
// with [api.DedupUnfinished], it first reserves the id, and returns [ErrIDHeld] if another unfinished job has that id.
func (c *Client) RetryDead(ctx context.Context, q *config.Queue, d *deadletters.Letter, level *int) (Receipt, error) {
	var tried bool
	retry := func() (Receipt, error) {
		tried = true
		if err := ctx.Err(); err != nil { // the caller gave up while the retry waited for its turn
			return Receipt{}, err
		}
		ack, err := c.Dead.Retry(ctx, *q, d, level)
		return Receipt{Seq: ack.Sequence, Duplicate: ack.Duplicate}, err
	}
	if !d.Unique() {
		return retry()
	}
	token, err := names.EncodeKey(d.Key)
	if err != nil {
		return Receipt{}, err
	}
	j := &publishOp{Key: d.Key, ID: d.ID, c: c, queue: q, token: token}
	j.ticket, _ = c.publisherOf(q.Name).Arrive(lanes.Publish{Lane: laneOf(q, token), ID: j.qualifiedID(), Exclusive: true, NeedsQuery: true})
	r, err := wire.Await(ctx, func(done func(Receipt, error)) {
		go func() {
			defer j.ticket.End()
			j.ticket.AwaitID()
			done(j.storeUnlessHeld(retry))
		}()
	})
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
	return r, c.Dead.RetriedAsJob(ctx, d, r.Seq) // an earlier call stored the job, but did not finish
}

// reservedTurnTimeout is how long a publish keeps its id reserved while it waits for earlier publishes in its lane. The
// limit prevents a deadlock: an earlier publish may be waiting for another agent's reservation, while that agent's lane
// waits for this one.
const reservedTurnTimeout = 2 * time.Second

// storeUnlessHeld enforces that only one unfinished job has a given id. If an unfinished job already has the
// publication's id, it returns a receipt that reports a duplicate of that job. Otherwise it calls the store callback.
//
// Only the queue's leader knows which jobs are unfinished, so storeUnlessHeld asks the leader to reserve the id. The
// leader reserves an id for one publish at a time, so two publishers cannot both find the id free and both store a job.
func (j *publishOp) storeUnlessHeld(store func() (Receipt, error)) (Receipt, error) {
	ctx, cancel := context.WithTimeout(context.Background(), ids.ReservedFor+leaderTimeout)
	defer cancel()
	reservation := j.c.generateID()[0]
	j.ticket.AwaitNear()
	holder, err := j.c.Jobs.Reserve(ctx, j.queue.Name, j.Key, j.ID, reservation)
	if holder == nil && err == nil && !j.ticket.AwaitTurnWithin(reservedTurnTimeout) {
		j.releaseID(reservation)
		j.ticket.AwaitTurn()
		holder, err = j.c.Jobs.Reserve(ctx, j.queue.Name, j.Key, j.ID, reservation)
	}
	switch {
	case holder != nil:
		r := duplicateReceiptOf(holder)
		r.Held = true
		return r, nil
	case err != nil:
		go j.releaseID(reservation) // the leader may have reserved the id, and its response was lost
		return Receipt{}, err
	}
	j.now = time.Now()
	r, err := store()
	j.ticket.Leave()
	// After an unknown outcome the job may still be stored, so the reservation stays and the next publisher has to
	// wait. Otherwise release it before responding to the publisher, because this agent may be stopped right after the
	// response.
	if !errors.Is(err, wire.ErrOutcomeUnknown) || r.Seq != 0 {
		j.releaseID(reservation)
	}
	return r, err
}

// releaseID asks the leader to end the named reservation of the publication's id. It blocks for at most leaderTimeout.
func (j *publishOp) releaseID(reservation string) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	j.c.Jobs.Release(ctx, j.queue.Name, j.Key, j.ID, reservation)
}

// duplicateReceiptOf returns the receipt for a publish that is a duplicate of job.
func duplicateReceiptOf(job *api.Job) Receipt {
	if job.Seq == 0 {
		return Receipt{Delayed: job.Delayed, Level: job.Priority, Duplicate: true}
	}
	return Receipt{Seq: job.Seq, Level: job.Priority, Duplicate: true}
}
