package broker

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

// replace stores a message that takes the place of the one that waits under its id.
//
// The message says so in a header, so that the queue's leader finishes the other one although this agent may die. The publisher is
// answered when the leader has done it. Without a leader the next one does, before it hands out anything; but it does not look among the
// delayed messages, so the outcome of a delayed version is then unknown.
func (j *publishOp) replace() (Receipt, error) {
	r := &queue.Replacement{ID: j.qualifiedID(), Within: j.Within}
	r.Kind = j.Kind
	if j.isDelayed() { // the leader reads any other job itself
		r.Lock, r.Attributes = j.Lock, j.Attributes
		if j.LockLimit > 1 {
			r.LockLimit = j.LockLimit
		}
	}
	before, err := j.c.Lead(context.Background(), j.queue.Name, leader.Do{Newest: &r.ID})
	if err != nil {
		return Receipt{}, err
	}
	r.Turn, r.Since = before.Newest.Turn+1, time.Now()
	receipt, err := j.replaceWith(r, before.Newest.Since)
	if full := new(delays.FullError); errors.As(err, &full) && full.Limit == delays.LimitPerKey && j.replacesDelayed() {
		unlimited := *j.queue
		unlimited.Limits.MaxDelayedPerKey = 0 // it takes that job's place
		j.queue = &unlimited
		return j.replaceWith(r, before.Newest.Since)
	}
	return receipt, err
}

// replacesDelayed reports whether the id has a delayed job. After the dedup window, only the leader's index knows that.
func (j *publishOp) replacesDelayed() bool {
	if j.isHeldByDelayed() {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	job, _ := j.c.Jobs.Unfinished(ctx, j.queue.Name, j.Key, j.ID) // without an answer, the refusal stands
	return job != nil && job.Seq == 0
}

// replaceWith stores a version, and has the leader replace the older jobs. since is when the first one was published for which it
// stands; zero means itself.
func (j *publishOp) replaceWith(r *queue.Replacement, since time.Time) (Receipt, error) {
	receipt, err := j.storeVersion(r, since)
	if err != nil {
		return receipt, err
	}
	r.Seq, r.Handle = receipt.Seq, receipt.Delayed
	ctx := context.Background()
	switch done, err := j.c.Lead(ctx, j.queue.Name, leader.Do{Replace: r}); {
	case err != nil && r.Handle != "":
		return Receipt{}, wire.Explain(wire.ErrOutcomeUnknown, "the job is stored, but the queue's leader has not yet removed the older jobs with the same id")
	case err == nil && done.Replaced != "":
		_, _ = j.c.legacyCanceller().Cancel(ctx, *j.queue, j.token, done.Replaced, api.JobReplaced) // if it comes all the same, the leader finishes it
	}
	return receipt, nil
}

// storeVersion stores a version under its id, or under an id of its own if an earlier job has that.
func (j *publishOp) storeVersion(r *queue.Replacement, since time.Time) (Receipt, error) {
	if j.queue.OrderedKeys || j.queue.SingleActiveConsumer {
		j.ticket.Hold() // a second write is likely, and here the next line must not overtake it
	}
	defer j.ticket.Leave()
	receipt, err := j.writeVersion(r, since, false)
	if err != nil || !receipt.Duplicate {
		return receipt, err
	}
	first := j.holderOf(receipt)
	if first.Turn == r.Turn && first.Since.Equal(r.Since) {
		receipt.Duplicate = false // of itself: the answer to the first try was lost
		return receipt, nil
	}
	// The holder may have been published without this wish. The longest wait counts from the leader's time, because the holder may also be
	// the latest of many versions, or one that was spared.
	if !since.IsZero() {
		first.Since = since
	}
	r.First = first
	return j.writeVersion(r, first.Since, true)
}

// writeVersion stores a message with what it replaces. again is true when another one has its id.
func (j *publishOp) writeVersion(r *queue.Replacement, since time.Time, idTaken bool) (Receipt, error) {
	latest := since.Add(j.Within)
	if !latest.After(r.Since) { // the first one's time is over, or this is the first
		latest = r.Since.Add(j.Within)
	}
	version := *j // a second try starts from the time that the publisher asked for
	version.now = r.Since
	if j.Within > 0 && j.At.After(latest) {
		version.At = latest
	}
	m, err := j.c.buildMessage(j.queue, &version.Publication, j.token, r.Since)
	if err != nil {
		return Receipt{}, err
	}
	if idTaken {
		m.Header[headers.MsgID] = j.c.generateID()
	}
	text, _ := json.Marshal(r) // cannot fail: numbers, strings and times
	m.Header[headers.Replace] = []string{string(text)}
	r.Line = strings.TrimPrefix(m.Subject, j.c.names.SubjectPrefix(j.queue.Name))
	return version.store(m)
}

// holderOf returns the message of which another one was a duplicate, or the zero value if it is not stored any more.
func (j *publishOp) holderOf(r Receipt) (n journal.Newest) {
	switch ctx := context.Background(); {
	case r.Seq > 0:
		if a, err := j.c.Lead(ctx, j.queue.Name, leader.Do{Where: r.Seq}); err == nil {
			n = *a.Newest
		}
	case r.Delayed != "":
		s, _ := j.c.Delays.Next(ctx, j.queue.Name, j.token, r.Delayed, 1)
		if s != nil {
			n = journal.Newest{Handle: r.Delayed, Since: s.Time}
		}
	}
	return n
}
