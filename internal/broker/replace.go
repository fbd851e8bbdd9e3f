package broker

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// replace publishes a job that replaces the waiting jobs with the same id. It blocks until the queue's leader has
// removed the older jobs. Other comments call each such job a version of the id.
//
// The request to replace is stored in a header of the message, so the leader carries it out even if this agent dies. If
// no leader responds, the next leader carries out the request before it delivers any job. However, a new leader does
// not search the delay stream for such requests. So if no leader responds and the new job is delayed, replace reports
// the outcome as unknown.
func (j *publishOp) replace() (Receipt, error) {
	r := &queue.Replacement{ID: j.qualifiedID(), Within: j.Within}
	r.Kind = j.Kind
	if j.isDelayed() { // the leader reads these from an undelayed job's message
		r.Lock = j.Lock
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
	if full := new(delays.FullError); errors.As(err, &full) && isDelayedTenantLimit(full) && j.replacesDelayed() {
		unlimited := *j.queue
		unlimited.Limits.MaxDelayedPerKey, unlimited.FairShare.Storage = 0, false // replacing a delayed job does not raise the tenant's count
		j.queue = &unlimited
		return j.replaceWith(r, before.Newest.Since)
	}
	return receipt, err
}

// isDelayedTenantLimit reports whether the limit that has refused a delayed job is its tenant's own.
func isDelayedTenantLimit(full *delays.FullError) bool {
	return full.Limit == delays.LimitPerKey || full.Limit == api.ReasonShare
}

// replacesDelayed reports whether a delayed job has the publication's id. It first asks the leader for the status of
// the id. That status covers only the dedup window, so replacesDelayed falls back to a job lookup, which uses the
// leader's index.
func (j *publishOp) replacesDelayed() bool {
	if j.isHeldByDelayed() {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	job, _ := j.c.Jobs.Unfinished(ctx, j.queue.Name, j.Key, j.ID) // after an error, the publish stays refused
	return job != nil && job.Seq == 0
}

// replaceWith stores a job that replaces older jobs with the same id, and then asks the leader to remove those older
// jobs.
//
// The same id can be replaced many times in a row. The since argument is the publish time of the first job in that
// chain, or zero if the new job is the first.
func (j *publishOp) replaceWith(r *queue.Replacement, since time.Time) (Receipt, error) {
	receipt, err := j.storeVersion(r, since)
	if err != nil {
		return receipt, err
	}
	r.Seq, r.Handle = receipt.Seq, receipt.Delayed
	ctx := context.Background()
	if _, err := j.c.Lead(ctx, j.queue.Name, leader.Do{Replace: r}); err != nil && r.Handle != "" {
		return Receipt{}, wire.Explain(wire.ErrOutcomeUnknown, "the job is stored, but the queue's leader has not yet removed the older jobs with the same id")
	}
	return receipt, nil
}

// storeVersion stores a job that replaces older jobs with the same id. It first uses the job's id as the message id. If
// JetStream reports that an earlier job has that id, storeVersion stores the
// new job under a generated message id. See replaceWith for the since argument.
func (j *publishOp) storeVersion(r *queue.Replacement, since time.Time) (Receipt, error) {
	if j.queue.OrderedKeys || j.queue.SingleActiveConsumer {
		// A second write is likely, and in an ordered queue the batch's next job must not overtake it.
		j.ticket.Hold()
	}
	defer j.ticket.Leave()
	receipt, err := j.writeVersion(r, since, false)
	if err != nil || !receipt.Duplicate {
		return receipt, err
	}
	first := j.holderOf(receipt)
	if first.Turn == r.Turn && first.Since.Equal(r.Since) {
		receipt.Duplicate = false // a duplicate of itself: the ack of the first write was lost
		return receipt, nil
	}
	// The job that holds the id may have been published without the replace option. Prefer the leader's start time for
	// the maximum wait, because that job may also be the latest of many versions, or a version that was kept.
	if !since.IsZero() {
		first.Since = since
	}
	return j.writeVersion(r, first.Since, true)
}

// writeVersion makes one attempt to store a job that replaces older jobs, with the request to replace them in a header.
// If idTaken is true, another message already has the job's id, so the job gets a generated message id.
//
// j.Within limits how long repeated replacing can postpone a job. If it is set, writeVersion shortens the delay so that
// the job is due at most j.Within after the given time, at which the first of the replaced jobs was published. If that
// deadline has already passed, the limit counts from the new job's publish time, r.Since.
func (j *publishOp) writeVersion(r *queue.Replacement, since time.Time, idTaken bool) (Receipt, error) {
	latest := since.Add(j.Within)
	if !latest.After(r.Since) { // the first version's wait is over, or this is the first
		latest = r.Since.Add(j.Within)
	}
	version := *j // work on a copy, so that a retry starts from the requested time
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

// holderOf looks up the earlier job that made a publish a duplicate, given the receipt of that publish. It returns the
// zero value if the earlier job is no longer stored, or cannot be looked up.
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
