package broker

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// shortLeaderTimeout is how long a delayed publish waits for the queue's leader after an earlier one got no response.
const shortLeaderTimeout = 100 * time.Millisecond

// delayedPublish holds the state of a publish after its job was written to the delay stream, while its id is checked
// for duplicates.
type delayedPublish struct {
	c       *Client
	queue   *config.Queue
	msg     *nats.Msg
	subject names.Delayed
	job     queue.DelayedJob
	share   storage.Pressure // see publishOp.shareLimit
}

// completeDelayed finishes the publish of a delayed job after the job was written to the delay stream, and returns the
// receipt. It can block, because it must consult the queue's leader if the job sets its tenant's plan or has an id with
// a dedup window.
func (j *publishOp) completeDelayed(m *nats.Msg, w writeResult) (Receipt, error) {
	l := &delayedPublish{c: j.c, queue: j.queue, msg: m, subject: w.delayed, job: delays.Describe(w.delayed, m.Header), share: j.shareLimit()}
	// The job has a generated message id, so it can only be a duplicate of its own first write.
	if l.job.Loose && l.job.Plan == "" {
		return l.storedReceipt(), nil
	}
	return l.complete(w.ack)
}

// receipt builds a publisher's receipt that refers to the delayed job with the given handle. The line argument holds
// that job's priority and tenant as subject tokens. The receipt reports a duplicate unless the handle belongs to the
// job that is being published.
func (l *delayedPublish) receipt(handle, line string) Receipt {
	return Receipt{Delayed: handle, Level: queue.AddressOf(l.queue, line).Level, Duplicate: handle != l.job.Handle}
}

func (l *delayedPublish) storedReceipt() Receipt { return l.receipt(l.job.Handle, l.job.Line) }

// duplicateReceipt builds the receipt for a delayed publish after the queue's leader has found that another job has the
// same id. The receipt includes the other job's handle only if the leader knows that job and the job is still delayed.
func (l *delayedPublish) duplicateReceipt(r *leader.Ruling) Receipt {
	if r.Holder != l.job.Handle && (r.Entered || r.Holder == "") {
		return l.receipt("", l.job.Line)
	}
	return l.receipt(r.Holder, r.Line)
}

// complete turns JetStream's ack for a delayed job into a receipt. If the job was stored, complete also tells the
// queue's leader about it.
//
// JetStream reports a duplicate even if the earlier job with the same id was cancelled. In that case complete writes
// the job again, under a message id that is derived from the cancelled job. The derived id might also have been used by
// a job that was cancelled later, so complete repeats this step as often as necessary.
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
			break // a duplicate of itself: the ack of the first write was lost
		}
		if ack.Repeated {
			return Receipt{}, errOwnWithdrawn
		}
		again := &nats.Msg{Subject: l.msg.Subject, Header: maps.Clone(l.msg.Header), Data: l.msg.Data}
		again.Header[headers.MsgID] = []string{reusedIDPrefix + strconv.FormatUint(after, 36)}
		ack, err = wire.Await(context.Background(), func(done func(wire.PubAck, error)) {
			l.c.Delays.Within(l.share).Write(*l.queue, again, l.subject.At, done)
		})
		if err != nil {
			return Receipt{}, err
		}
	}
	return l.announce(), nil
}

// resolveDuplicate checks whether a delayed job really is a duplicate, after JetStream has reported that the message
// with the given sequence in the delay stream has the same id. There are two outcomes:
//
//   - The earlier job still holds the id. The results are then the receipt and the number 0.
//   - The earlier job was withdrawn, for example by a cancellation. The second result is then a number from which the
//     caller derives a new message id. All publishers get the same number, so JetStream still detects duplicates among
//     them.
func (l *delayedPublish) resolveDuplicate(seq uint64) (r Receipt, after uint64, err error) {
	ctx, name := context.Background(), l.queue.Name
	s, err := l.c.wire.Read(ctx, l.c.names.DelayStream(name), wire.Look{Seq: seq})
	if err != nil {
		return r, 0, err
	}
	var first queue.DelayedJob
	if s != nil {
		first, _ = l.c.Delays.Job(name, s)
	} else if mark, gone, err := (delays.Marks{Delays: l.c.Delays}).Latest(ctx, name, l.subject.Token, l.job.ID); mark > seq || err != nil {
		l.job.Follows = gone
		return r, mark, err
	}
	decision, err := l.c.askDecisionBriefly(l.queue.Name, leader.Delays{Suppressed: &leader.Suppressed{ID: delayed.Key(l.job.Line, l.job.ID), First: first.Handle}})
	switch {
	case s != nil && (decision == nil || decision.Holder == first.Handle && !decision.Entered && decision.Taken):
		return l.receipt(first.Handle, first.Line), 0, nil
	case decision == nil: // without the leader's decision, trust JetStream
		return l.receipt("", l.job.Line), 0, err
	case decision.Taken:
		return l.duplicateReceipt(decision), 0, nil
	}
	return r, seq, nil
}

// announce tells the queue's leader about a delayed job that was stored, and returns the receipt. The receipt reports a
// duplicate if the leader finds that another job holds the id.
//
// If no leader responds, JetStream's duplicate check is final. Any plan that the job sets for its tenant then takes
// effect only when the job enters the queue.
func (l *delayedPublish) announce() Receipt {
	if l.job.Replaces != nil && l.job.Plan == "" { // replaceWith announces a replacing job
		return l.storedReceipt()
	}
	if decision, _ := l.c.askDecisionBriefly(l.queue.Name, leader.Delays{Published: &l.job}); decision != nil && decision.Taken {
		return l.duplicateReceipt(decision)
	}
	return l.storedReceipt()
}

// askDecisionBriefly asks the leader of the named queue for a decision about delayed jobs. After a request has failed,
// later calls wait only for shortLeaderTimeout until a leader responds again. A queue without a leader thus does not
// slow down every publish.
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

// askDecision sends a request about delayed jobs to the leader of the named queue, and returns the leader's decision.
func (c *Client) askDecision(ctx context.Context, name string, d leader.Delays) (*leader.Ruling, error) {
	answer, err := c.Lead(ctx, name, leader.Do{Delays: &d})
	if err != nil {
		return nil, err
	}
	c.leaderless.Delete(name)
	return answer.Ruling, nil
}

// NewLeader tells the client that the named queue has a new leader. The client forgets what it knew about the previous
// leader, and wakes the callers that are waiting for a job so that they ask the new leader. NewLeader does not block.
func (c *Client) NewLeader(name string) {
	c.leaderless.Delete(name)
	c.publisherOf(name).Meter.SetWholeCount(false)
	c.Jobs.Wake(name)
}

// CancelDelayed cancels the delayed job with the given handle. It returns false if the job has entered its queue, has
// ended or never existed. After an error the job may or may not be cancelled, and it is safe to retry.
func (c *Client) CancelDelayed(ctx context.Context, q config.Queue, handle string) (bool, error) {
	if _, ok := names.ParseHandle(handle); !ok {
		return false, nil
	}
	if _, err := wire.Roughly(c.wire.Info(ctx, c.names.DelayStream(q.Name), "", 0)); err != nil {
		return false, err
	}
	n, err := c.cancelAtLeader(ctx, q.Name, tracker.Selection{Handle: handle})
	return n > 0, err
}

// CancelAllDelayed cancels up to r.Max delayed jobs that match r, and returns their number. The number is
// valid even if there is an error. A job that enters the queue meanwhile is not cancelled, so the caller must cancel it
// in the queue.
func (c *Client) CancelAllDelayed(ctx context.Context, q config.Queue, r api.CancelRequest) (int, error) {
	which := tracker.Selection{Key: r.Key, ID: r.ID, Most: r.Max}
	if r.Kind != nil {
		which.Kind = *r.Kind
	}
	return c.cancelAtLeader(ctx, q.Name, which)
}

// EraseDelayed cancels all delayed jobs of the given tenant, and returns how many it cancelled. That count is valid
// even if there is an error. The leader also overwrites the jobs on the server's disk. It does so in the background,
// possibly after EraseDelayed has returned.
func (c *Client) EraseDelayed(ctx context.Context, queue, key string) (int, error) {
	return c.cancelAtLeader(ctx, queue, tracker.Selection{Key: &key, Overwrite: true})
}

// cancelAtLeader asks the leader of the named queue to cancel the selected delayed jobs, and returns how many were
// cancelled.
func (c *Client) cancelAtLeader(ctx context.Context, name string, which tracker.Selection) (int, error) {
	done, err := c.Jobs.CancelDelayed(ctx, name, which)
	return done.Waiting, err
}
