package queue

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/journal"
)

// Result is how a delivery ends.
type Result string

// The ways in which a delivery ends.
const (
	Ack      Result = "ack"     // the message is done
	Nack     Result = "nack"    // it is to be tried again
	Reject   Result = "reject"  // it is to be given up
	Lost     Result = "lost"    // its app had it and went away, or took too long
	Unused   Result = "unused"  // no app had it: no attempt
	Snooze   Result = "snooze"  // it is to wait for Delay: no attempt
	TimedOut Result = "timeout" // it ran past its time limit, and its handler has stopped or was abandoned
)

// Backoff is the delay of a [Nack] that leaves it to the queue's definition.
const Backoff time.Duration = -1

// Settlement is an app's answer to a delivery.
type Settlement struct {
	Seq uint64
	journal.Delivery
	Result   Result
	Delay    time.Duration // of a Nack; or Backoff
	Reason   string
	WholeKey bool   // of a Snooze: no job of the tenant starts for Delay
	Cost     *int64 // what the attempt really used; nil: as declared
	Crashed  bool   // of Lost: its session ended or froze, so any job of that session may be the cause
	// Output is the result of an Ack, for the queue's history. OutputDropped says that there was one, too large to keep.
	Output        api.JSON
	OutputDropped bool
	// Fence is the tenure in which the message was taken; 0 when the agent only knows its token. The token is good as long as no other
	// tenure has begun: that takes all messages back.
	Fence uint64
	// Again is true when the agent repeats the request, because it has not heard what became of the first one.
	Again bool
	// By is the run of an agent that gives the message back without its app's word, for instance because its lease is over. That is
	// up to the agent that speaks for the delivery; an app can settle at every agent.
	By string
}

// Status answers a settlement, in the words of the apps.
type Status = api.Status

// The answers to settlements.
const (
	OK             Status = "ok"
	AlreadySettled Status = "already_settled"
	Expired        Status = "expired"   // the message went to somebody else, or waits again
	Cancelled      Status = "cancelled" // somebody has cancelled the message
	LeaseLost      Status = "lease_lost"
	Unavailable    Status = "unavailable" // it cannot be moved to the dead letters for now, and is as soon as it can
)

// Settle ends a delivery.
func (q *Queue) Settle(now time.Time, s *Settlement) Status {
	if q.def.SingleActiveConsumer && s.Fence > 0 && s.Fence < q.state.Fence {
		return LeaseLost
	}
	r, out := q.state.Out[s.Seq]
	if !out || r.Token() != s.Delivery {
		return q.late(s)
	}
	if s.By != "" && s.By != r.Boot {
		return Expired
	}
	switch s.Result {
	case Ack:
		q.finish(s.Seq, journal.Acked)
	case Nack:
		until := time.Time{}
		if delay := q.delay(s, r.Attempt); delay > 0 {
			until = now.Add(delay)
		}
		q.giveBack(s.Seq, r.Attempt, until, s.Reason, q.final(r.Attempt))
	case Reject:
		q.giveBack(s.Seq, r.Attempt, time.Time{}, s.Reason, Rejected)
	case Lost:
		q.giveBack(s.Seq, r.Attempt, time.Time{}, s.Reason, q.final(r.Attempt))
	case Unused:
		q.giveBack(s.Seq, r.Attempt-1, time.Time{}, s.Reason, "")
	}
	q.Due(now)
	return OK
}

// late answers a settlement of a delivery that is over. A repeated request gets the answer of the first one; an app that settles
// twice is told so, whichever agent it asks.
func (q *Queue) late(s *Settlement) Status {
	if q.state.Finished.Has(s.Seq) {
		switch by, why := q.state.FinishedBy(s.Seq); {
		case by != s.Delivery:
		case why == journal.Cancelled:
			return Cancelled
		case s.Again && why == journal.Acked && s.Result == Ack:
			return OK
		}
		return AlreadySettled
	}
	if b, back := q.state.Back[s.Seq]; back && b.From == s.Delivery && s.Result != Ack && (s.Result != Reject || b.Final != "") {
		return OK
	}
	return Expired
}

// Why a message is given up.
const (
	MaxAttempts = "max_attempts"
	Rejected    = "rejected"
)

// final returns why a message is given up after so many attempts; "" if it is not.
func (q *Queue) final(attempt int) string {
	if most := q.def.Retry.MaxAttempts; most > 0 && attempt >= most {
		return MaxAttempts
	}
	return ""
}

// delay is how long a message waits after a failure. Jitter only adds, and comes of the message and its attempt.
func (q *Queue) delay(s *Settlement, attempt int) time.Duration {
	r := &q.def.Retry
	if s.Delay != Backoff || len(r.Backoff) == 0 {
		return max(s.Delay, 0)
	}
	wait := r.Backoff[min(max(attempt, 1), len(r.Backoff))-1]
	return wait + time.Duration(float64(wait)*r.Jitter*share01(s.Seq, attempt))
}

// share01 is a number in [0, 1) that looks like chance.
func share01(seq uint64, attempt int) float64 {
	x := seq*0x9e3779b97f4a7c15 + uint64(attempt)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}

// giveBack ends a delivery, and returns its message to the queue. It drops one that has a newer version instead.
func (q *Queue) giveBack(seq uint64, attempt int, until time.Time, why, final string) {
	if q.state.Stale[seq] && final == "" {
		q.finish(seq, journal.Replaced)
		return
	}
	if final == "" { // only a dead letter tells all of it, and many can come back at once
		why = strings.ToValidUTF8(why[:min(len(why), 60)], "")
	}
	line, s := q.release(seq)
	q.decide(journal.Op{Kind: journal.Back, Seq: seq, Line: line, Attempt: attempt, Until: until, Why: why, Final: final})
	b := q.state.Back[seq]
	q.back(seq, &b)
	q.freed(s)
}

// release takes a message out of the counts of those in flight.
func (q *Queue) release(seq uint64) (line string, s *share) {
	line = q.state.Out[seq].Line
	s = q.lineOf(line).share
	q.carry(s, -1)
	return line, s
}

// freed looks again at a share that has less in flight.
func (q *Queue) freed(s *share) {
	switch {
	case s.tenant.out == s.tenant.most-1: // it was at its limit
		q.refreshTenant(s.tenant)
	case !s.awake || q.serial:
		q.refresh(s)
	}
}

// finish ends a message that is out, or came back.
func (q *Queue) finish(seq uint64, why string) {
	var s *share
	op := journal.Op{Kind: journal.Done, Seq: seq, Why: why}
	if _, out := q.state.Out[seq]; out {
		op.Line, s = q.release(seq)
	} else {
		op.Line = q.state.Back[seq].Line
		s = q.lineOf(op.Line).share
		if i, ready := slices.BinarySearch(s.returned, seq); ready {
			copy(s.returned[1:i+1], s.returned[:i]) // there can be very many behind it, and hardly any before
			s.returned = s.returned[1:]
			q.letGo(seq)
		} else {
			s.later--
			if q.state.Back[seq].Final != "" {
				s.final--
			}
		}
	}
	q.decide(op)
	q.freed(s)
}
