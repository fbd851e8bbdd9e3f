package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/queue"
)

// Delivery is one message as it is handed to an app.
type Delivery struct {
	Token     string
	Message   *broker.Message // read-only; without its payload once that was written
	Deadline  time.Time       // when the lease ends, by the wall clock
	TimeoutAt time.Time       // when the attempt times out; zero is never

	entry *entry
}

// Hand enters messages as live deliveries with this lease (MinLease to MaxLease; the caller has checked it). s may be
// nil: then the lease alone decides. The answer is in the order of msgs.
//
// A message that is live here already was taken back by its queue's leader, which has not heard of this agent for a while: the earlier
// delivery ends, and its app is told.
//
// A message of a queue with a single active consumer is not handed out when its tenure is not trusted any more: it is given
// back, too. So is one that has expired since it was taken: whoever takes it next removes it.
//
// Every message's slot is released and its fate told to the owner exactly once, also when Hand fails, with ErrSessionEnded
// or ErrClosed.
func (b *Book) Hand(owner Owner, msgs []*broker.Message, lease time.Duration, s *Session) ([]Delivery, error) {
	if len(msgs) == 0 {
		return nil, nil
	}
	entries := make([]entry, len(msgs)) // one piece of memory, for speed
	ds := make([]Delivery, 0, len(msgs))
	wall := time.Now()
	deadline := wall.Add(lease).Round(0)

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
		e.token = string(m.AppendReference(b.tokens.append(make([]byte, 0, 64), e.id)))
		b.linkLocked(e)
		d := Delivery{Token: e.token, Message: m, Deadline: deadline, entry: e}
		if m.TimeLimit > 0 {
			e.timeoutAt, d.TimeoutAt = now+m.TimeLimit, wall.Add(m.TimeLimit).Round(0)
			b.scheduleExpiryLocked(e.timeoutAt)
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

// withholdReasonLocked returns why a message must not be handed out after all, or "".
func (b *Book) withholdReasonLocked(m *broker.Message, s *Session, now time.Time) string {
	switch {
	case s != nil && s.ended:
		return "session ended before delivery"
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

// Written notes that the answer with these deliveries was written: from now on, losing one counts as an attempt. After
// ReturnAll it does not: then it is this agent that goes away. What its session left behind meanwhile goes back at once.
//
// Each delivery is to be told of with Written or with Unwritten, as soon as it is known.
func (b *Book) Written(ds []Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for i := range ds {
		e := ds[i].entry
		e.writing, e.written = false, !b.leaving
		ds[i].Message.Data = nil // its app has it, perhaps for hours
		if e.state == live && e.orphaned() {
			returns = append(returns, b.markLostLocked(e, outcomeExpired, SessionLost, sessionEnded))
		}
	}
	b.returnJobsLocked(returns)
}

// Unwritten notes that the answer could not be written. Its live deliveries go back at once, in ascending order; it
// does not count as an attempt.
func (b *Book) Unwritten(ds []Delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var returns []pendingReturn
	for i := range ds {
		// An app that knows a token from a torn answer may have settled it: then that is the outcome.
		e := ds[i].entry
		e.writing = false
		if e.state == live {
			returns = append(returns, b.markLostLocked(e, outcomeExpired, Unwritten, "the answer could not be written"))
		}
	}
	b.returnJobsLocked(returns)
}
