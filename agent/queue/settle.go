package queue

import (
	"cmp"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobs"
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
	Result     Result
	Delay      time.Duration // of a Nack; or Backoff
	Reason     string
	WholeKey   bool    // of a Snooze: no job of the tenant starts for Delay
	WholeQueue bool    // of a Snooze: no job at all starts for Delay
	Cost       *int64  // what the attempt really used; nil: as declared
	Crashed    bool    // of Lost and TimedOut: its process ended or froze, so any job of that process may be the cause
	Witness    Witness // with Crashed
	Stop       Stop    // of Lost
	// Output is the result of an Ack, for the queue's history. OutputDropped says that there was one, too large to keep.
	Output        api.JSON
	OutputDropped bool
	// Fence is the tenure in which the message was taken; 0 when the agent only knows its token. The token is good as long as no other
	// tenure has begun: that takes all messages back.
	Fence uint64
	// Again is true when the agent repeats the request, because it has not heard what became of the first one.
	Again bool
	// Said is true if the app has settled the delivery, although its agent reports another result. It stays in that agent.
	Said bool
	// Timed is true when the agent that held the job has sent the settlement. That agent enforces the time limit, so it was in time.
	Timed bool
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

// Settle ends a delivery. The first snooze of a tenant may have the effect of [Queue.Define]: see [Queue.HasListing].
func (q *Queue) Settle(now time.Time, s *Settlement) Status {
	if q.def.SingleActiveConsumer && s.Fence > 0 && s.Fence < q.state.Fence {
		return LeaseLost
	}
	q.advance(now)
	r, out := q.jobs.Delivery(s.Seq)
	if !out || r.Token() != s.Delivery {
		return q.settleLate(s)
	}
	if s.By != "" && s.By != r.Boot {
		return Expired
	}
	status := q.endDelivery(&r, *s)
	if !q.keyed && q.needsKeys() {
		q.Define(q.def)
	}
	return status
}

// endDelivery frees the slot of a delivery, whether its app has settled it or it is taken back.
func (q *Queue) endDelivery(r *journal.Running, how Settlement) Status {
	j := q.jobs.Get(how.Seq)
	s, status := shareOfJob(j), OK
	key := q.keyOf(s, r.Line)
	// The key of an erased tenant may be a new tenant's by now, so the job affects only the queue as a whole.
	erased := q.jobs.Cancelled(j.Seq) && j.Seq <= q.accounts.get(key).ErasedTo
	cost := q.correctCharge(j, r.Terms.Cost(), &how, erased)
	switch scope := scopeOf(&how); {
	case scope == journal.OfQueue:
		q.accounts.snoozeQueue(how.Delay)
	case scope == journal.OfKey && !erased:
		q.accounts.snoozeKey(s.tenant, key, how.Delay)
		q.refreshTenant(s.tenant)
	}
	if q.jobs.Cancelled(j.Seq) {
		if !erased {
			q.usage.settle(q.at, j, key, &Settlement{}, cost)
		}
		q.decide(journal.Op{Kind: journal.Release, Seq: j.Seq, Line: r.Line})
		q.refreshAfterRelease(s)
		return Cancelled
	}
	excused := q.recordOutcome(s, r, &how)
	// Only without the holder's word does the leader's clock decide, and not about a request that has waited for a leader.
	if j.State == jobs.Revoking && !how.Timed && !how.Again && how.Result != Unused && how.Result != TimedOut {
		how.Result, how.Reason, status = TimedOut, "", Expired
	}
	q.usage.settle(q.at, j, key, &how, cost)
	if how.Result == Ack {
		q.decide(journal.Op{Kind: journal.Done, Seq: j.Seq, Line: r.Line, Why: journal.Acked})
		q.refreshAfterRelease(s)
	} else {
		op := q.buildBackOp(r, how, excused)
		if how.Crashed && q.pickForEarlyIsolation(s, op.Past) {
			op.Past.Isolation = journal.Alone
		}
		q.applyBackOp(s, op)
	}
	return status
}

// buildBackOp decides what becomes of a job whose delivery has ended without an ack.
func (q *Queue) buildBackOp(r *journal.Running, how Settlement, excused bool) journal.Op {
	op := journal.Op{Kind: journal.Back, Seq: how.Seq, Line: r.Line, Attempt: r.Attempt, Why: how.Reason, Past: r.Past}
	op.Past.Scope = scopeOf(&how)
	var delay time.Duration
	switch how.Result {
	case Nack:
		delay, op.Final = q.retry.delay(&how, r.Attempt-int(r.Past.Excused)), q.retry.finalReason(r.Attempt, r.Past)
	case Reject:
		op.Final = Rejected
	case Snooze:
		delay = how.Delay
		op.Attempt--
		op.Past.Snoozes++
	case Unused:
		op.Attempt--
	default: // Lost, TimedOut, or a result of a newer version
		op.Final, how.Delay = q.retry.finalReason(r.Attempt, r.Past), Backoff
		if how.Result == TimedOut {
			op.Why = cmp.Or(op.Why, "timeout: the attempt took longer than "+r.Terms.Timeout.String())
		}
		// With a single active consumer, a backoff would stall the standby that takes over from a crashing app.
		suspect := how.Crashed && r.Past.Losses >= suspectLosses && !q.def.SingleActiveConsumer
		if !excused && (how.Result == TimedOut || suspect) {
			delay = q.retry.delay(&how, r.Attempt-int(r.Past.Excused))
		}
	}
	if delay > 0 {
		op.Until = q.now.Add(delay)
	}
	op.Past.Isolation = q.retry.isolationAfter(op.Attempt, op.Past)
	return op
}

// settleLate answers a settlement of a delivery that is over. A repeated request gets the answer of the first one; an app that settles
// twice is told so, whichever agent it asks.
func (q *Queue) settleLate(s *Settlement) Status {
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
	b, back := q.state.Back[s.Seq]
	if !back && s.Again { // the delay can end before the repeat arrives
		b, back = q.previousAttempts[s.Seq]
	}
	// An agent that gives a job back states its own reason. An app's delay or backoff has then had no effect.
	overtaken := s.By == "" && (s.Result == Snooze || s.Result == Nack) && shorten(b.Why) != shorten(s.Reason)
	if back && b.From == s.Delivery && s.Result != Ack && (s.Result != Reject || b.Final != "") && !overtaken {
		return OK
	}
	if s.Again && s.Timed && s.Result == Nack && s.Delay == 0 { // it asked only for another attempt, whoever has begun that
		return OK
	}
	return Expired
}

// Why a message is given up.
const (
	MaxAttempts = "max_attempts"
	Rejected    = "rejected"
)

// maxReasonBytes is how much of an error the journal keeps of a job that is tried again: very many can come back at once.
const maxReasonBytes = 60

func shorten(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
}

// applyBackOp carries out a setback. It drops a job that has a newer version instead.
func (q *Queue) applyBackOp(s *share, op journal.Op) {
	if op.Final == "" {
		if q.state.Stale[op.Seq] {
			q.finish(op.Seq, journal.Replaced)
			return
		}
		op.Why = strings.Clone(shorten(op.Why))
	}
	q.decide(op)
	q.refreshAfterChange(s)
}

// refreshAfterChange looks again at a share, and at all of its tenant's if that is no longer at its limit.
func (q *Queue) refreshAfterChange(s *share) {
	if q.updateCapped(s.tenant) {
		q.refreshTenant(s.tenant)
	} else {
		q.refresh(s)
	}
}

// refreshAfterRelease is changed for a share that has one job less in flight and the same jobs waiting. If it is awake, no limit held it.
func (q *Queue) refreshAfterRelease(s *share) {
	if s.awake {
		q.totals.markDirty(s.tenant)
	} else {
		q.refreshAfterChange(s)
	}
}

// finish ends a message that is out, or came back.
func (q *Queue) finish(seq uint64, why string) { q.finishWith(q.rereads.get(seq), seq, why) }

// finishWith is finish for a caller that may have the message at hand.
func (q *Queue) finishWith(m *Message, seq uint64, why string) {
	s := shareOfJob(q.jobs.Get(seq))
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: seq, Line: q.jobs.SubjectOf(seq), Why: why})
	q.refreshAfterChange(s)
}
