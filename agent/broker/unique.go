package broker

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/internal/lanes"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/config"
)

// ErrIDHeld says that a dead letter was not retried, because it was published with [api.DedupUnfinished] and a newer job has its id.
var ErrIDHeld = errors.New("an unfinished job already has this id")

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
	token, err := names.EncodeKey(d.Key)
	if err != nil {
		return Receipt{}, err
	}
	j := &publishOp{Publication: Publication{Key: d.Key, ID: d.ID}, c: c, queue: q, token: token}
	j.ticket, _ = c.publisherOf(q.Name).Arrive(lanes.Publish{Lane: laneOf(q, token), ID: j.qualifiedID(), Exclusive: true, Steps: true})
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
	return r, c.Dead.Retried(ctx, q.Name, d) // by an earlier call, which did not finish
}

// reservedTurnTimeout is how long a publish keeps its reservation while earlier lines of its lane are not sent. One of those may be waiting for
// a reservation of another agent, whose own lane waits for ours.
const reservedTurnTimeout = 2 * time.Second

// storeUnlessHeld calls store unless the publication's id has an unfinished job. Only the queue's leader knows that, so it lets one publisher
// of an id go ahead at a time.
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
		return duplicateReceiptOf(holder), nil
	case err != nil:
		go j.releaseID(reservation) // perhaps only the answer was lost
		return Receipt{}, err
	}
	j.now = time.Now()
	r, err := store()
	j.ticket.Leave()
	// After an unknown outcome the job may yet be stored, so the next publisher has to wait. Otherwise the reservation ends before the
	// publisher is answered, because this agent may be stopped then.
	if !errors.Is(err, wire.ErrOutcomeUnknown) || r.Seq != 0 {
		j.releaseID(reservation)
	}
	return r, err
}

func (j *publishOp) releaseID(reservation string) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	j.c.Jobs.Release(ctx, j.queue.Name, j.Key, j.ID, reservation)
}

func duplicateReceiptOf(job *api.Job) Receipt {
	if job.Seq == 0 {
		return Receipt{Delayed: job.Delayed, Level: job.Priority, Duplicate: true}
	}
	return Receipt{Seq: job.Seq, Level: job.Priority, Duplicate: true}
}
