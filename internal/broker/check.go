package broker

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// checkCleanups is how often a check has finished jobs removed before it reports a full queue. The first request may
// only join a cleanup that is under way.
const checkCleanups = 2

// Prospect is a job that a publisher intends to publish. Its Data is empty.
type Prospect struct {
	Publication
	Size    int             // of the payload, in bytes
	Pending storage.Pending // its bytes are those of payloads
	// OtherLevels is how many of the tenant's pending jobs have another priority, and so a max_messages_per_key of their own.
	OtherLevels int64
	UnknownKey  bool // the tenant is in the payload
}

// Check returns the error that a publish of p would get once the pending jobs are stored, or else whether it would be a
// duplicate. It stores and reserves nothing, so the publish can still fail.
//
// A wrong refusal makes an app roll back work that would have succeeded. So Check accepts whatever it cannot know: the
// limits of an unknown tenant, the size of a payload after compression, and whether a ring finds a job to evict.
func (c *Client) Check(ctx context.Context, q *config.Queue, p Prospect) (duplicate bool, err error) {
	token, err := names.EncodeKey(p.Key)
	if err != nil {
		return false, err
	}
	j := &publishOp{Publication: p.Publication, c: c, queue: withoutUnknowns(*q, &p), publisher: c.publisherOf(q.Name), token: token, now: time.Now()}
	for {
		if duplicate, err = j.check(ctx, &p); !j.pauseForStream(err) {
			break
		}
	}
	if errors.Is(err, wire.ErrOutcomeUnknown) { // nothing can have been stored
		err = wire.Explain(wire.ErrUnavailable, "NATS or the queue's leader did not answer in time")
	}
	c.recordRefusal(q.Name, err)
	return duplicate, err
}

// withoutUnknowns removes from q and p what a check cannot know without the payload, and returns q.
func withoutUnknowns(q config.Queue, p *Prospect) *config.Queue {
	if p.UnknownKey {
		q.FairShare.Storage, q.Limits.MaxMessagesPerKey, q.Limits.MaxDelayedPerKey = false, 0, 0
	}
	if p.Compress || q.Compress != nil && int64(p.Size) >= q.Compress.MinBytes {
		p.Size = 0
	}
	if p.Compress || q.Compress != nil {
		p.Pending.Own.Bytes, p.Pending.Others.Bytes = 0, 0
	}
	return &q
}

func (j *publishOp) check(ctx context.Context, p *Prospect) (duplicate bool, err error) {
	m, err := j.c.buildMessage(j.queue, &j.Publication, j.token, j.now)
	if err == nil {
		err = j.c.wire.CheckPayloadSize(p.Size, wire.Size(m)+len(m.Subject)) // the same headroom as in buildMessage
	}
	if err != nil {
		return false, err
	}
	if !j.c.Connected() { // a request would wait for its timeout
		return false, wire.ErrUnavailable
	}
	if duplicate, err := j.wouldBeDuplicate(ctx, m); duplicate || err != nil {
		return duplicate, err
	}
	if j.isDelayed() {
		return false, j.checkDelayed(ctx, m, p)
	}
	err = j.checkRoom(ctx, m, p)
	for range checkCleanups { // finished jobs hold their room until the leader removes them
		if !errors.Is(err, wire.ErrQueueFull) {
			break
		}
		answer := j.publisher.AskLeader(lanes.CapacityRequest{})
		if err = j.checkRoom(ctx, m, p); answer != lanes.Freed {
			break
		}
	}
	return false, err
}

// wouldBeDuplicate reports whether an earlier job would keep the message m from being stored.
func (j *publishOp) wouldBeDuplicate(ctx context.Context, m *nats.Msg) (bool, error) {
	switch {
	case j.ID == "" || j.Replace:
		return false, nil
	case j.Once != "":
		earlier, err := j.findInQueue(onceID(j.token, j.Once))
		if !earlier.Duplicate && err == nil && !j.At.IsZero() {
			earlier, err = j.findDelayedByToken()
		}
		if earlier.Duplicate || err != nil || !j.dedupsUnfinished() {
			return earlier.Duplicate, err
		}
		fallthrough
	case j.dedupsUnfinished():
		holder, err := j.c.Jobs.Unfinished(ctx, j.queue.Name, j.Key, j.ID)
		return holder != nil, err
	case !headers.HasWindow(m.Header):
		return false, nil
	}
	earlier, err := j.findInQueue(j.qualifiedID())
	if !earlier.Duplicate {
		return false, err
	}
	s, err := j.awaitIDStatus(m, earlier.Seq)
	if j.isDelayed() && !j.dedupsAcrossDelay() {
		return j.isHeldByDelayed(), err
	}
	return err == nil && (s.Withdrawn == 0 || s.Delayed.Taken), err
}

// checkDelayed returns the error with which the queue's delay stream would refuse the job.
func (j *publishOp) checkDelayed(ctx context.Context, m *nats.Msg, p *Prospect) error {
	err := j.c.Delays.Within(j.shareLimit()).Check(ctx, j.queue, m, int64(p.Size), j.At, p.Pending)
	if full, ok := errors.AsType[*delays.FullError](err); ok && j.Replace && isDelayedTenantLimit(full) && j.replacesDelayed() {
		return nil
	}
	return err
}

// checkRoom returns the error with which the queue's stream would refuse the job, if no finished job were removed.
func (j *publishOp) checkRoom(ctx context.Context, m *nats.Msg, p *Prospect) error {
	limits, filter := &j.queue.Limits, ""
	if limits.MaxMessagesPerKey > 0 {
		filter = m.Subject
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	info, err := j.c.wire.Info(ctx, j.c.names.Stream(j.queue.Name), filter, 0)
	if err != nil {
		return err
	}
	overhead := int64(m.Size() + wire.StoredOverhead)
	size, pending := overhead+int64(p.Size), p.Pending.WithOverhead(overhead)
	store := info.Store().After(pending)
	full := func(reason string) error { return &wire.FullError{Reason: reason} }
	if store.Limit.Bytes > 0 && size > store.Limit.Bytes {
		return full(wire.FullBytes)
	}
	if limits.Overflow == config.OverflowRing {
		return nil
	}
	share := j.shareLimit()
	if share != 0 && store.IsCrowded() {
		if refusal := j.publisher.Meter.RefusalAfter(ctx, j.token, pending, share); refusal != nil {
			return refusal
		}
	}
	switch {
	case filter != "" && int64(info.State.Subjects[filter])+max(pending.Own.Count-p.OtherLevels, 0) >= limits.MaxMessagesPerKey:
		return full(wire.FullKey)
	case store.Free().Count == 0:
		return full(wire.FullMessages)
	case store.Free().Bytes < size, share == storage.AtShare && store.FreeForNewWork() < 0:
		return full(wire.FullBytes)
	}
	return nil
}
