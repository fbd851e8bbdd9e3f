package queue

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/fairshare"
)

// Taken is a message that was handed out.
type Taken struct {
	*Message
	Level       int
	Key         string
	Attempt     int
	MaxAttempts int // 0: no limit
	Snoozes     int
	TimeLimit   time.Duration     // of this attempt; 0: none
	Isolation   journal.Isolation // an isolated job is the only one of its take
}

// Take hands out up to n messages. It gives fewer when there are no more, or when the next one is still being read: then
// [Queue.Reads] has something to read.
func (q *Queue) Take(now time.Time, to journal.Delivery, fence uint64, n int) (taken []Taken) {
	q.Due(now)
	if q.paused {
		return nil
	}
	if _, heard := q.heard[to.Boot]; !heard { // it was given up while its take waited
		q.heard[to.Boot] = now
	}
	for len(taken) < n && q.room() {
		s, m := q.next(now)
		if m == nil {
			break
		}
		attempt := q.state.Back[m.Seq].Attempt + 1
		key := s.key
		if !q.keyed {
			key = AddressOf(&q.def, m.Line).Key
		}
		taken = append(taken, Taken{Message: m, Level: s.level, Key: key, Attempt: attempt, MaxAttempts: q.def.Retry.MaxAttempts, TimeLimit: cmp.Or(m.Timeout, q.def.Timeout)})
		q.decide(journal.Op{Kind: journal.Out, Seq: m.Seq, Line: m.Line, Delivery: to, Attempt: attempt, Fence: fence, Plain: m.ID == ""})
		q.carry(s, 1)
		q.started(s.tenant)
		if s.tenant.full() || q.early(s.tenant) {
			q.refreshTenant(s.tenant)
		} else {
			q.refresh(s)
		}
	}
	return taken
}

// room reports whether the queue's limits allow one more message in flight.
func (q *Queue) room() bool { return !q.crowded() && !q.bucket.opens(q.pace).After(q.now) }

// crowded reports whether as many messages are in flight as may be.
func (q *Queue) crowded() bool {
	most := q.def.Limits.InFlight
	if q.def.SingleActiveConsumer {
		most = 1
	}
	return most > 0 && len(q.state.Out) >= most
}

// Tight reports whether a limit on messages in flight may hold something back, so that a settlement makes room for it.
func (q *Queue) Tight() bool { return q.full > 0 || q.crowded() }

// HasWork reports whether a take would find something now, or soon, when it was read.
func (q *Queue) HasWork(now time.Time) bool {
	q.Due(now)
	if q.paused || !q.room() {
		return false
	}
	s, _ := q.peek(now)
	return s != nil
}

// next takes the next message out of the window, and charges its share. It returns nil if there is none, or if it was not read yet.
func (q *Queue) next(now time.Time) (*share, *Message) {
	s, m := q.peek(now)
	if m == nil {
		return nil, nil
	}
	weight := fairshare.Free // in the order of arrival
	if q.def.FairShare.Enabled {
		weight = q.weightOf(m, s.tenant)
	}
	q.sched.Serve(weight)
	q.remove(s, m)
	return s, m
}

// peek returns the share whose turn it is, and its message if that was read. Messages that have expired are finished on the way.
func (q *Queue) peek(now time.Time) (*share, *Message) {
	for {
		level, key, ok := q.sched.Next()
		if !ok {
			return nil, nil
		}
		s := q.shares[shareKey{level, key}]
		m, l := q.first(s)
		switch {
		case m != nil && !m.Expires.IsZero() && !m.Expires.After(now):
			q.discard(s, m, journal.Expired)
		case m != nil && m.Seq != s.order:
			q.refresh(s) // now it is known where it stands among the others
		case m != nil:
			return s, m
		case l != nil && s.order <= l.seen():
			q.refresh(s) // its level was read on meanwhile, and what that brought comes first
		case l != nil:
			q.want(l)
			return s, nil
		case len(s.returned) > 0:
			q.needed = s
			return s, nil
		default:
			q.refresh(s) // it was believed to have something
		}
	}
}

// discard finishes the first message of a share, which nobody has.
func (q *Queue) discard(s *share, m *Message, why string) {
	if len(s.returned) > 0 {
		q.finish(m.Seq, why)
		return
	}
	q.remove(s, m)
	q.decide(journal.Op{Kind: journal.Done, Seq: m.Seq, Line: m.Line, Why: why, Plain: m.ID == ""})
	q.refresh(s)
}

// remove takes the first message of a share out of the window.
func (q *Queue) remove(s *share, m *Message) {
	if len(s.returned) > 0 {
		s.returned = s.returned[1:]
		q.letGo(m.Seq)
		return
	}
	_, l := q.first(s)
	q.pop(l)
	l.count(-1)
}

// weightOf returns the weight of a message: its operator's, the definition's, or its own.
func (q *Queue) weightOf(m *Message, t *tenant) fairshare.Weight {
	if w, ok := q.given(t); ok {
		return w
	}
	if m.Weight > 0 {
		return m.Weight
	}
	return fairshare.One
}

// given is the weight that is set for a tenant.
func (q *Queue) given(t *tenant) (fairshare.Weight, bool) {
	if w, ok := q.weights[t.key]; ok {
		return w, true
	}
	if w, ok := q.def.FairShare.Weights[t.key]; ok {
		return w, true
	}
	return t.plan.Weight, t.plan.Weight > 0
}
