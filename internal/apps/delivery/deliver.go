package delivery

import (
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Delivery is a job as it is delivered to an app, with the token that settles it.
type Delivery struct {
	Token     string
	Message   *broker.Message // read-only; Written clears its payload
	Deadline  time.Time       // when the lease ends, by the wall clock
	TimeoutAt time.Time       // when the attempt times out; zero means never
	GiveWayAt time.Time       // when the job begins to ask whether to give way; zero means never

	entry *entry
}

// Hand registers jobs as delivered to an app, and returns their deliveries in the same order. The caller then writes
// them to the app. The lease is the time that the app has to report on each job, and must be between MinLease and
// MaxLease. s is the app's session. If s is nil, only the lease limits the deliveries.
//
// A job might already be running at this agent, if the queue's leader reclaimed it after not hearing from this agent
// for a while. Hand then ends the earlier delivery, and notifies its app.
//
// Hand returns a job to its queue instead of delivering it in these cases:
//
//   - The session's worker has announced its stop.
//   - The job has been revoked.
//   - The job was fetched under a consumer lease (the exclusive right to consume its queue) that is no longer valid.
//   - The job has expired since it was fetched. The next fetch removes it.
//
// The owner's Released method is called exactly once for every job, even if Hand fails with ErrSessionEnded or
// ErrClosed.
func (b *Book) Hand(owner Owner, msgs []*broker.Message, lease time.Duration, s *Session) ([]Delivery, error) {
	if len(msgs) == 0 {
		return nil, nil
	}
	entries := make([]entry, len(msgs)) // a single allocation, for speed
	ds := make([]Delivery, 0, len(msgs))
	wall := time.Now()
	deadline := wall.Add(lease).Round(0)
	from := origin{lease: lease, capsule: owner.Name()}
	if s != nil && s.ID != "" {
		from.process = s.process.mark
	}

	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		for _, m := range msgs {
			owner.Released(m.Queue, 1, queue.Unused)
		}
		return nil, ErrClosed
	}
	b.outstanding.Add(int64(len(msgs)))
	now := wall.Sub(b.start)
	ended := s != nil && s.ended
	var returns []pendingReturn
	for i, m := range msgs {
		if why := b.withholdReasonLocked(m, s, wall); why != "" {
			returns = append(returns, pendingReturn{m: m, entry: &entry{owner: owner}, settlement: queue.Settlement{Result: queue.Unused, Reason: why}})
			continue
		}
		if e := b.byMessage[jobKey{m.Queue, m.Seq}]; e != nil && e.state == live {
			returns = append(returns, b.markReassignedLocked(e))
		}
		e := &entries[i]
		*e = entry{id: b.outcomes.issue(now), owner: owner, deliveredAt: now, renewedAt: now, m: m, session: s, writing: true, lease: lease, deadline: now + lease}
		e.token = string(m.AppendReference(from.append(b.tokens.append(make([]byte, 0, 96), e.id), m.Queue)))
		b.linkLocked(e)
		d := Delivery{Token: e.token, Message: m, Deadline: deadline, entry: e}
		if m.TimeLimit > 0 {
			e.timeoutAt, d.TimeoutAt = now+m.TimeLimit, wall.Add(m.TimeLimit).Round(0)
			b.scheduleExpiryLocked(e.timeoutAt)
		}
		if m.GiveWayAfter > 0 {
			d.GiveWayAt = wall.Add(m.GiveWayAfter).Round(0)
		}
		ds = append(ds, d)
	}
	b.counts.Handed += uint64(len(ds))
	b.returnJobsLocked(returns)
	b.scheduleExpiryLocked(now + lease)
	b.mu.Unlock()
	if ended {
		return nil, ErrSessionEnded
	}
	if len(ds) > 0 {
		b.observer.Handed(ds)
	}
	return ds, nil
}

// withholdReasonLocked returns the reason why a fetched job must not be delivered after all, or "" if it can be
// delivered.
func (b *Book) withholdReasonLocked(m *broker.Message, s *Session, now time.Time) string {
	switch {
	case s != nil && s.ended:
		return "session ended before delivery"
	case s != nil && s.stopping:
		return "worker stopped before delivery"
	case m.Job.Revoked():
		return "revoked before delivery"
	case !m.Tenure.Trusted(now):
		b.counts.Late++
		return "the queue's lease was lost before delivery"
	case m.Expired(now):
		b.counts.TooLate++
		return "expired before delivery"
	}
	return ""
}

// Written tells the registry that the response with these deliveries was sent to the app. From now on, losing one of
// the jobs counts as an attempt. The exception is a response that is sent after ReturnAll, because the loss is then
// caused by this agent's shutdown. If the app's session ended during the write, its jobs return to their queues at
// once.
//
// The caller of Hand must pass each delivery to Written or Unwritten as soon as the result of the write is known.
func (b *Book) Written(ds []Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for i := range ds {
		e := ds[i].entry
		e.writing, e.written = false, !b.leaving
		ds[i].Message.Data = nil // free the payload: the app may run the job for hours
		if e.state == live && e.orphaned() {
			returns = append(returns, b.markLostLocked(e, outcomeExpired, SessionLost, sessionEnded))
		}
	}
	b.returnJobsLocked(returns)
}

// Unwritten tells the registry that the response with these deliveries could not be sent to the app. Jobs whose
// deliveries have not ended yet return to their queues at once, in ascending order of sequence. No attempt is counted
// for them.
func (b *Book) Unwritten(ds []Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for i := range ds {
		// The app may have read a token from the partial response and settled it. In that case its settlement stands.
		e := ds[i].entry
		e.writing = false
		if e.state == live {
			returns = append(returns, b.markLostLocked(e, outcomeExpired, Unwritten, "the answer could not be written"))
		}
	}
	b.returnJobsLocked(returns)
}
