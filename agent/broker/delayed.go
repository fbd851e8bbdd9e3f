package broker

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/nats/finder"
	"github.com/fairlead/fairlead/agent/internal/nats/legacy"
	"github.com/fairlead/fairlead/agent/internal/nats/tracker"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// shortLeaderTimeout is how long a delayed publish waits for a leader after an earlier one has waited in vain.
const shortLeaderTimeout = 100 * time.Millisecond

// delayedPublish is the publish of a delayed job.
type delayedPublish struct {
	c       *Client
	queue   *config.Queue
	msg     *nats.Msg
	subject names.Delayed
	job     queue.DelayedJob
}

// completeDelayed returns the receipt of a message that was written among the delayed ones. One with an id or a plan is shown to the
// queue's leader first.
func (j *publishOp) completeDelayed(m *nats.Msg, w writeResult) (Receipt, error) {
	l := &delayedPublish{c: j.c, queue: j.queue, msg: m, subject: w.delayed, job: delays.Describe(w.delayed, m.Header)}
	if l.job.Loose && l.job.Plan == "" { // a duplicate can only be one of itself
		return l.storedReceipt(), nil
	}
	return l.complete(w.ack)
}

func (l *delayedPublish) receipt(handle, line string) Receipt {
	return Receipt{Delayed: handle, Level: queue.AddressOf(l.queue, line).Level, Duplicate: handle != l.job.Handle}
}

func (l *delayedPublish) storedReceipt() Receipt { return l.receipt(l.job.Handle, l.job.Line) }

// duplicateReceipt returns the receipt for a publish whose id another job holds.
func (l *delayedPublish) duplicateReceipt(r *leader.Ruling) Receipt {
	if r.Holder != l.job.Handle && (r.Entered || r.Holder == "") {
		return l.receipt("", l.job.Line)
	}
	return l.receipt(r.Holder, r.Line)
}

// complete takes JetStream's answer. Each round follows a newer job that was withdrawn.
func (l *delayedPublish) complete(ack wire.PubAck) (Receipt, error) {
	for ack.Duplicate && !l.job.Loose {
		receipt, after, err := l.resolveDuplicate(ack.Sequence)
		if err != nil {
			return Receipt{}, wire.Explain(wire.ErrOutcomeUnknown, "this job may be a duplicate, because an earlier job has the same id. The agent cannot check whether the earlier job was cancelled (%w)", err)
		}
		if after == 0 && receipt.Duplicate {
			return receipt, nil
		}
		if after == 0 {
			break // of itself: the answer to the first try was lost
		}
		if ack.Repeated {
			return Receipt{}, errOwnWithdrawn
		}
		again := &nats.Msg{Subject: l.msg.Subject, Header: maps.Clone(l.msg.Header), Data: l.msg.Data}
		again.Header[headers.MsgID] = []string{reusedIDPrefix + strconv.FormatUint(after, 36)}
		ack, err = wire.Await(context.Background(), func(done func(wire.PubAck, error)) { l.c.Delays.Write(*l.queue, again, l.subject.At, done) })
		if err != nil {
			return Receipt{}, err
		}
	}
	return l.announce(), nil
}

// resolveDuplicate deals with a job that JetStream took for a duplicate of the one with a sequence. If that was withdrawn, it returns a number
// that every publisher derives alike, for the id to store the job under. Otherwise it returns the receipt.
func (l *delayedPublish) resolveDuplicate(seq uint64) (r Receipt, after uint64, err error) {
	ctx, name := context.Background(), l.queue.Name
	s, err := l.c.wire.Read(ctx, l.c.names.DelayStream(name), wire.Look{Seq: seq})
	if err != nil {
		return r, 0, err
	}
	var first queue.DelayedJob
	if s != nil {
		first, _ = l.c.Delays.Job(name, s)
	} else if mark, gone, err := (legacy.Marks{Delays: l.c.Delays}).Latest(ctx, name, l.subject.Token, l.job.ID); mark > seq || err != nil {
		l.job.Follows = gone
		return r, mark, err
	}
	decision, err := l.c.askDecisionBriefly(l.queue.Name, leader.Delays{Suppressed: &leader.Suppressed{ID: delayed.Key(l.job.Line, l.job.ID), First: first.Handle}})
	switch {
	case s != nil && (decision == nil || decision.Holder == first.Handle && !decision.Entered && decision.Taken):
		return l.receipt(first.Handle, first.Line), 0, nil
	case decision == nil: // an older leader knows nothing against it
		return l.receipt("", l.job.Line), 0, err
	case decision.Taken:
		return l.duplicateReceipt(decision), 0, nil
	}
	return r, seq, nil
}

// announce tells the leader of a job that was stored. Without a leader, JetStream's word on the id has to do, and the plan counts
// from when the job enters.
func (l *delayedPublish) announce() Receipt {
	if l.job.Replaces != nil && l.job.Plan == "" { // its publisher tells the leader of the version
		return l.storedReceipt()
	}
	if decision, _ := l.c.askDecisionBriefly(l.queue.Name, leader.Delays{Published: &l.job}); decision != nil && decision.Taken {
		return l.duplicateReceipt(decision)
	}
	return l.storedReceipt()
}

// askDecisionBriefly asks a queue's leader. While nobody leads, only the first publishes wait long for that.
func (c *Client) askDecisionBriefly(name string, d leader.Delays) (*leader.Ruling, error) {
	ctx := context.Background()
	if _, gone := c.leaderless.Load(name); gone {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shortLeaderTimeout)
		defer cancel()
	}
	decision, err := c.askDecision(ctx, name, d)
	if err != nil {
		c.leaderless.Store(name, true)
	}
	return decision, err
}

// askDecision asks a queue's leader about delayed jobs. An older leader gives no ruling.
func (c *Client) askDecision(ctx context.Context, name string, d leader.Delays) (*leader.Ruling, error) {
	if c.Lead == nil {
		return nil, nil
	}
	answer, err := c.Lead(ctx, name, leader.Do{Delays: &d}.Optional())
	if err != nil {
		return nil, err
	}
	c.leaderless.Delete(name)
	if answer.Ruling != nil {
		c.leaderDecides.Store(name, true)
	}
	return answer.Ruling, nil
}

// NewLeader says that a queue has a new leader. It does not block.
func (c *Client) NewLeader(name string) {
	c.leaderless.Delete(name)
	c.leaderDecides.Delete(name)
	c.Jobs.Wake(name)
}

// CancelDelayed cancels the delayed job with a handle, and reports whether it did. It does not if the job has entered its queue, has
// ended, or never was. After an error the job may be cancelled: asking again is safe.
func (c *Client) CancelDelayed(ctx context.Context, q config.Queue, handle string) (bool, error) {
	if _, ok := names.ParseHandle(handle); !ok {
		return false, nil
	}
	if _, err := wire.Roughly(c.wire.Info(ctx, c.names.DelayStream(q.Name), "", 0)); err != nil {
		return false, err
	}
	n, err := c.cancelAtLeader(ctx, q.Name, tracker.Selection{Handle: handle})
	if n == 0 && errors.Is(err, finder.ErrOldLeader) {
		return c.legacyCanceller().Cancel(ctx, q, "*", handle, api.JobCancelled)
	}
	return n > 0, err
}

// CancelAllDelayed cancels the delayed jobs with a request's key and id, up to its Max. The count holds also with an error. A job that
// enters the queue meanwhile is left to a cancellation there.
func (c *Client) CancelAllDelayed(ctx context.Context, q config.Queue, r api.CancelRequest) (int, error) {
	n, err := c.cancelAtLeader(ctx, q.Name, tracker.Selection{Key: r.Key, ID: r.ID, Most: r.Max})
	if !errors.Is(err, finder.ErrOldLeader) {
		return n, err
	}
	r.Max = max(r.Max-n, 0) // it is not reached, or there would be no error
	more, err := c.legacyCanceller().CancelAll(ctx, q, r)
	return n + more, err
}

// EraseDelayed cancels all delayed jobs of a tenant, and has the leader overwrite them on the server's disk. That goes on after the
// call. The count holds also with an error.
func (c *Client) EraseDelayed(ctx context.Context, queue, key string) (int, error) {
	return c.cancelAtLeader(ctx, queue, tracker.Selection{Key: &key, Overwrite: true})
}

// cancelAtLeader asks for a ruling first, because an older leader would index the whole queue to answer the cancellation as a list.
func (c *Client) cancelAtLeader(ctx context.Context, name string, which tracker.Selection) (int, error) {
	switch decision, err := c.askDecision(ctx, name, leader.Delays{}); {
	case err != nil:
		return 0, err
	case decision == nil:
		return 0, finder.ErrOldLeader
	}
	done, err := c.Jobs.CancelDelayed(ctx, name, which)
	return done.Waiting, err
}
