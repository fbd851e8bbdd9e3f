package broker

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker/groupcommit"
	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// leaderTimeout is how long a publish waits for a queue that has no leader, or whose stream does not respond yet.
	leaderTimeout = 4 * time.Second
	// retryInterval is the pause between writes to a stream that does not respond.
	retryInterval = 100 * time.Millisecond
)

// publisher holds this agent's state for publishing to one queue: the lanes that keep each tenant's publishes in order,
// the writer, and the pending requests to the leader.
type publisher struct {
	*lanes.Path
	writer     *groupcommit.Writer
	idStatuses idStatusBatcher
}

// publisherOf returns the publisher for a queue, and creates it on first use.
func (c *Client) publisherOf(queue string) *publisher {
	have, ok := c.publishers.Load(queue)
	if !ok {
		// All of this agent's writes to the queue share one writer, so no write can overtake another that waits for its
		// group.
		writer := groupcommit.New(queueStream{c.wire, c, queue})
		path := lanes.New(writer, leaderAdapter{c, queue}, c.names.SubjectPrefix(queue))
		path.Meter, path.WouldBeNew = c.Shares(queue).meters[api.StoreJobs], c.wire.WouldBeNew
		have, _ = c.publishers.LoadOrStore(queue, &publisher{Path: path, writer: writer, idStatuses: idStatusBatcher{c: c, queue: queue}})
	}
	return have.(*publisher)
}

// rulesOf returns the settings of the queue q that apply to a write: its dedup window, its limits and its overflow
// policy.
func rulesOf(q *config.Queue) lanes.Rules {
	terms := groupcommit.WriteOptions{Window: q.DedupWindow, PerKey: q.Limits.MaxMessagesPerKey > 0}
	return lanes.Rules{Terms: terms, Share: storage.PublishLimit(q.FairShare.Storage, false), MaxBytes: q.Limits.MaxBytes, Evict: q.Limits.Overflow == config.OverflowRing}
}

// laneOf returns the name of the lane for a tenant's publishes. A lane is a sequence of publishes that are sent in
// order. The token is the tenant's encoded key.
//
// Normally each tenant has its own lane. All tenants share one lane if the queue has a single active consumer and no
// fair sharing, because such a queue keeps the order across tenants. The exception is a queue with a per-tenant limit.
// There each tenant keeps its own lane, because in a shared lane a tenant at its limit would block the others.
func laneOf(q *config.Queue, token string) string {
	if q.SingleActiveConsumer && !q.FairShare.Enabled && q.Limits.MaxMessagesPerKey == 0 {
		return ""
	}
	return token
}

// enter stores the copy of a due job in the queue q. It does not block, and calls done once with the result.
func (c *Client) enter(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	c.enterWith(&q, withoutResending(rulesOf(&q)), m, done)
}

// enterRetry is like enter, for a job that is retried.
func (c *Client) enterRetry(q config.Queue, m *nats.Msg, done func(wire.PubAck, error)) {
	c.enterWith(&q, withoutResending(retryRulesOf(&q)), m, done)
}

// retryRulesOf is like rulesOf, for a job that is retried. That may exceed its tenant's share.
func retryRulesOf(q *config.Queue) lanes.Rules {
	rules := rulesOf(q)
	rules.Share = storage.PublishLimit(q.FairShare.Storage, true)
	return rules
}

// withoutResending returns rules under which a write that gets no answer fails, instead of being sent again. The mover
// then asks the leader before each further try, and so the leader knows that an earlier copy may still arrive.
func withoutResending(rules lanes.Rules) lanes.Rules {
	rules.Terms.Window = time.Nanosecond // a write is resent only within its window, and 0 would mean no limit
	return rules
}

func (c *Client) enterWith(q *config.Queue, rules lanes.Rules, m *nats.Msg, done func(wire.PubAck, error)) {
	// The job can be cancelled while its copy waits, and the leader does not remember that forever.
	rules.Terms.Deadline = time.Now().Round(0).Add(delayed.CopyStepTimeout)
	// A write without an id or an order never has to wait for its ticket.
	ticket, _ := c.publisherOf(q.Name).Arrive(lanes.Publish{Lane: laneOf(q, tokenOf(m))})
	ticket.Store(m, rules, done)
}

// enterAndWait stores an existing job, such as a replayed event, in the queue q, and waits for the result. It
// never evicts other jobs, even if the queue's overflow policy is ring.
func (c *Client) enterAndWait(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error) {
	q.Limits.Overflow = config.OverflowReject
	return wire.Await(ctx, func(done func(wire.PubAck, error)) { c.enterWith(&q, rulesOf(&q), m, done) })
}

// enterDeadLetter is like enterAndWait, for a dead letter that is retried. In a shared ring, it takes room back from a
// tenant beyond its share, whose flood would otherwise block every retry.
func (c *Client) enterDeadLetter(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error) {
	rules := retryRulesOf(&q)
	rules.Evict, rules.Reclaims = false, storage.HoldsWholeRing(&q)
	ack, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { c.enterWith(&q, rules, m, done) })
	if full, ok := errors.AsType[*wire.FullError](err); ok && rules.Reclaims && full.Reason == wire.FullMessages {
		err = &wire.FullError{Reason: wire.FullShare} // a smaller tenant's job may still get in
	}
	return ack, err
}

// tokenOf returns the encoded tenant key of m, which is the last token of its subject.
func tokenOf(m *nats.Msg) string { return m.Subject[strings.LastIndexByte(m.Subject, '.')+1:] }

// leaderAdapter lets the publish path ask one queue's leader to free capacity when the queue is full. It implements
// [lanes.Leader].
type leaderAdapter struct {
	c     *Client
	queue string
}

// MakeRoom asks the queue's leader to free the requested capacity, and calls done with the outcome. It does not block.
func (r leaderAdapter) MakeRoom(s lanes.CapacityRequest, done func(lanes.CapacityResult)) {
	need := queue.Newcomer{Line: s.Subject, Messages: s.Messages, Bytes: s.Bytes, SameLine: s.SameSubject, SameKey: s.SameTenant, Lines: s.Subjects, Reclaims: s.Reclaims}
	r.c.Room(r.queue, leader.Room{Newcomer: need, Evict: s.Evict}, func(a *leader.Answer) {
		if a != nil {
			r.c.publisherOf(r.queue).Meter.SetWholeCount(a.WholeRing)
		}
		switch {
		case a == nil:
			done(lanes.NoAnswer)
		case a.Refused == "", a.WholeRing && s.Subject == "": // a share that has asked for this cleanup may not apply
			done(lanes.Freed)
		case a.Refused == leader.LowerThanAll:
			done(lanes.LowerThanAll)
		default:
			done(lanes.Full)
		}
	})
}
