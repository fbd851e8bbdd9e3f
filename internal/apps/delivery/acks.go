package delivery

import (
	"time"

	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

// ack pairs a delivery with the app's report that the job has succeeded.
type ack struct {
	*entry
	settlement *Settlement
}

// ackQueue is an optional part of [Leaders]. Its Queue method is like Finish, but may hold the acks back until the
// queue's next take, or until Flush is called.
type ackQueue interface {
	Queue(list []*broker.Message, settlements []queue.Settlement, done func([]api.Status))
	Flush(queueName string)
}

// QueuedAcks stands for acks that wait to be sent together with a take. It is not safe for concurrent use.
type QueuedAcks struct {
	leaders ackQueue
	queues  []string
}

// Flush sends the acks. It does nothing if q is nil, or if it was called before.
func (q *QueuedAcks) Flush() {
	if q == nil {
		return
	}
	for _, name := range q.queues {
		q.leaders.Flush(name)
	}
	q.queues = nil
}

// startAcks passes acks to their leaders in batches, and lets the capsules refill the slots. If mayQueue is true and no
// ack needs its answer before the next take, it only queues them. Otherwise it returns nil.
func (b *Book) startAcks(acks []ack, mayQueue bool) (queued *QueuedAcks) {
	ended := make([]*inflight.Job, 0, len(acks))
	for _, a := range acks {
		if a.freesSlotAtOnce() {
			ended = append(ended, a.m.Job)
		}
	}
	send := b.leaders.Finish
	if leaders, canQueue := b.leaders.(ackQueue); canQueue && mayQueue && len(ended) == len(acks) {
		send, queued = leaders.Queue, &QueuedAcks{leaders: leaders}
	}
	for rest := acks; len(rest) > 0; {
		n := 1
		for n < min(len(rest), leader.MaxSettle) && rest[n].canBatchWith(rest[0]) {
			n++
		}
		if name := rest[0].m.Queue; queued != nil && !slices.Contains(queued.queues, name) {
			queued.queues = append(queued.queues, name)
		}
		b.sendAcks(rest[:n], send)
		rest = rest[n:]
	}
	for _, job := range ended { // this comes last, so that no take overtakes the acks
		job.Vacate()
	}
	return queued
}

// freesSlotAtOnce reports whether the capsule may refill the job's slot before the leader has answered. A failure must
// first count against the capsule. A single active consumer takes its next job only after the answer, and the capsule
// would give the slot to a later queue in the meantime.
func (a ack) freesSlotAtOnce() bool { return !a.settlement.acksFailure() && a.m.Tenure == nil }

// canBatchWith reports whether two acks can be sent to the leader in one request. They must have the same owner and
// queue, and neither an output nor an error.
func (a ack) canBatchWith(o ack) bool {
	return a.owner == o.owner && a.m.Queue == o.m.Queue && a.isPlain() && o.isPlain()
}

func (a ack) isPlain() bool { return a.settlement.output == "" && !a.settlement.acksFailure() }

// sendAcks sends a batch of acks to the queue's leader. When the leader replies, it tells the jobs' owner and passes
// each status to the waiting app. All acks must have the same queue and Owner.
func (b *Book) sendAcks(acks []ack, send func([]*broker.Message, []queue.Settlement, func([]api.Status))) {
	messages := make([]*broker.Message, len(acks))
	how := make([]queue.Settlement, len(acks))
	for i, a := range acks {
		messages[i], how[i] = a.m, a.settlement.toQueueSettlement()
		how[i].PublishedRetry, how[i].WasRetry = a.publishedRetry, a.m.Headers[api.RetryHeader] != ""
	}
	send(messages, how, func(answers []api.Status) {
		countsAs, result := Acked, queue.Ack
		if acks[0].settlement.acksFailure() { // such an ack is alone in its batch
			countsAs, result = Nacked, queue.Nack
			if answers[0] != api.StatusCancelled {
				acks[0].owner.Failed(messages[0], result, max(time.Until(acks[0].retryAt), 0))
			}
		}
		// Release the slots first. A pull that carried these acks continues once they are answered, and may need the
		// slots.
		acks[0].owner.Released(messages[0].Queue, len(acks), result)
		for i, e := range acks {
			ended, took := finalResult(countsAs, answers[i]), b.durationsOf(e.entry)
			took.AckedFailure = ended == Nacked
			b.observer.Ended(e.m, ended, took)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		now := b.now()
		b.decrementInFlightLocked(len(acks)) // before answering, so that callers no longer see the jobs in flight
		for i, e := range acks {
			if answers[i] == api.StatusOK {
				b.counts.Acked++
				e.session.countLocked(countsAs)
			}
			e.settler.noteOutputLocked(e.settlement, &how[i])
			b.completeSettlementLocked(e.entry, answers[i], now)
		}
	})
}
