package queue

import (
	"cmp"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Result is how a delivery ends.
type Result string

// The ways in which a delivery ends.
const (
	Ack      Result = "ack"     // the job succeeded
	Nack     Result = "nack"    // the job failed, and is to be retried
	Reject   Result = "reject"  // the job failed permanently
	Lost     Result = "lost"    // the app had the job, and went away or took too long
	Unused   Result = "unused"  // the job reached no app; this uses no attempt
	Snooze   Result = "snooze"  // the job is to wait for Delay; this uses no attempt
	TimedOut Result = "timeout" // the job exceeded its time limit, and its handler has stopped or was abandoned
)

// Backoff is the value of Settlement.Delay that makes a [Nack] use the backoff from the queue's definition.
const Backoff time.Duration = -1

// Settlement reports the result of a delivery. It comes from the app, or from an agent on the app's behalf.
type Settlement struct {
	Seq uint64
	journal.Delivery
	Result     Result
	Delay      time.Duration // for a Nack or a Snooze; a Nack may use Backoff
	Reason     string
	WholeKey   bool    // for a Snooze: no job of the tenant starts for Delay
	WholeQueue bool    // for a Snooze: no job at all starts for Delay
	Cost       *int64  // the attempt's actual cost; nil means the declared cost
	Crashed    bool    // for Lost and TimedOut: the worker died or froze, so any of its jobs may be the cause
	Witness    Witness // set with Crashed
	Stop       Stop    // for Lost, and for a Nack that only a long stop of the agent has caused
	// Pause is set if a Snooze is a pause between the job's steps. Progress is then the job's latest progress, or "".
	// NoWork is true if the job sleeps although the run has begun no new step, or is put off without a run.
	Pause    journal.Pause
	NoWork   bool
	Progress api.JSON
	// Room is set with the pause [journal.ForStorage].
	Room journal.Room
	// Failed is true for an Ack whose handler failed with the error in Reason. The job ends, but counts as a failure.
	Failed bool
	// PublishedRetry is true for an Ack whose handler has published a framework's retry, and WasRetry if the job is such a
	// retry itself. Only the slow start reads them.
	PublishedRetry, WasRetry bool
	// Output is the result of an Ack, for the queue's history. OutputDropped says that there was an output, but it was
	// too large to keep.
	Output        api.JSON
	OutputDropped bool
	// StepLog lists the steps of a job that is acked, for the queue's history. It is nil if the job has none.
	StepLog *api.StepLog
	// Fence is the single active consumer's fencing token from when the job was taken. It is 0 if the agent knows only
	// the delivery's token. That token is a sufficient check, because a new lease epoch takes all running jobs back.
	Fence uint64
	// Again is true if the agent is repeating the request, because the first one got no answer.
	Again bool
	// Said is true if the app has settled the delivery, although its agent reports another result. The field is not
	// sent to the leader.
	Said bool
	// Timed is true if the agent that held the job has sent the settlement. That agent enforces the time limit, so the
	// leader accepts the settlement as being in time.
	Timed bool
	// By is the agent incarnation that returns the job without a settlement from its app, for example because the lease
	// has expired. Only the agent that currently holds the delivery may do that, whereas an app can settle at any
	// agent.
	By string
}

// Status is the answer that an app receives when it reports a job's result, such as an ack or a nack.
type Status = api.Status

// The answers to settlements.
const (
	OK             Status = "ok"
	AlreadySettled Status = "already_settled"
	Expired        Status = "expired"   // the job was handed out again, or is waiting again
	Cancelled      Status = "cancelled" // the job was cancelled
	LeaseLost      Status = "lease_lost"
	Unavailable    Status = "unavailable" // the job cannot be moved to the dead letters now, and will be as soon as possible
)

// Settle applies the reported result of a delivery, such as an ack or a nack, and returns the answer for the app. If
// the delivery has already ended, nothing changes.
//
// Check [Queue.HasListing] afterwards. Snoozing a tenant can make the queue start tracking tenants separately, which
// resets the backlog as [Queue.Define] does.
func (q *Queue) Settle(now time.Time, s *Settlement) Status {
	if q.def.SingleActiveConsumer && s.Fence > 0 && s.Fence < q.state.Fence {
		return LeaseLost
	}
	q.advance(now)
	r, out := q.jobs.Delivery(s.Seq)
	if !out && s.By == "" {
		q.reinstate(now, s.Seq, s.Delivery)
		r, out = q.jobs.Delivery(s.Seq)
	}
	q.settling = s
	defer func() { q.settling = nil }()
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

// endDelivery ends a running delivery with the given result, and returns the answer for the app. It corrects the
// accounts and frees the slot. It then finishes the job, requeues it, or marks it as permanently failed.
//
// It is used both when an app reports a result and when the leader takes a job back, so that a slot is always freed in
// the same way.
func (q *Queue) endDelivery(r *journal.Running, how Settlement) Status {
	j := q.jobs.Get(how.Seq)
	s, status := shareOfJob(j), OK
	key := q.keyOf(s, r.Line)
	// The key of an erased tenant may belong to a new tenant by now, so the job affects only the queue as a whole.
	erased := q.jobs.Cancelled(j.Seq) && j.Seq <= q.accounts.get(key).ErasedTo
	recognizeGivingWay(j, &how)
	putOff := how.NoWork && how.Pause == 0
	if putOff { // no handler has run, so any earlier pause goes on
		how.Pause = r.Past.Pause
	}
	if (putOff || how.Result == Unused) && !r.Past.Pause.Interrupts() {
		q.refundRates(j, erased)
	}
	paid := q.correctCharge(j, r, &how, erased)
	if how.Result == Unused && !erased {
		q.refundTurn(j, r.Attempt, how.Reason)
	}
	if q.spare.on && how.Result != Unused && !putOff {
		q.noteSpareEnd(j, r.Attempt, &how)
	}
	switch scope := scopeOf(&how); {
	case scope == journal.OfQueue:
		q.accounts.snoozeQueue(how.Delay)
	case scope == journal.OfKey && !erased:
		q.accounts.snoozeKey(s.tenant, key, how.Delay)
		q.refreshTenant(s.tenant)
	}
	if q.jobs.Cancelled(j.Seq) {
		if !erased {
			q.usage.settle(q.at, j, key, &Settlement{}, paid.actual)
		}
		q.decide(journal.Op{Kind: journal.Release, Seq: j.Seq, Line: r.Line})
		q.refreshAfterRelease(s)
		return Cancelled
	}
	excused := q.recordOutcome(s, r, &how)
	// The leader's clock declares a timeout only if the settlement does not come from the holder, which enforces the
	// limit itself. A repeated request is exempt too, because it may be late only from waiting for a leader.
	if j.State == jobs.Revoking && !how.Timed && !how.Again && how.Result != Unused && how.Result != TimedOut {
		how.Result, how.Reason, status = TimedOut, "", Expired
		how.Pause, how.Room, paid.payment = 0, 0, journal.Unpaid
	}
	if how.Pause == journal.ForSignal && j.Signalled {
		how.Delay = 0
	}
	q.usage.settle(q.at, j, key, &how, paid.settled()+q.endStepCharges(j, r.Token(), &how))
	if how.Result == Ack {
		bare := q.def.History != nil && how.Output == "" && !how.OutputDropped
		q.decide(journal.Op{Kind: journal.Done, Seq: j.Seq, Line: r.Line, Why: journal.Acked, Bare: bare})
		q.refreshAfterRelease(s)
	} else {
		op := q.buildBackOp(r, how, excused)
		op.Past.Payment = paid.payment
		if how.Crashed && q.pickForEarlyIsolation(s, op.Past) {
			op.Past.Isolation = journal.Alone
		}
		q.applyBackOp(s, op)
	}
	return status
}

// buildBackOp returns the journal operation for a job whose delivery has ended without an ack. The operation says
// whether the job has failed permanently, when it can be retried, and how it must be isolated. The "excused" argument
// is true if the attempt does not count towards max_attempts.
func (q *Queue) buildBackOp(r *journal.Running, how Settlement, excused bool) journal.Op {
	op := journal.Op{Kind: journal.Back, Seq: how.Seq, Line: r.Line, Attempt: r.Attempt, Why: how.Reason, Past: r.Past}
	op.Past.Scope, op.Past.Pause, op.Progress = scopeOf(&how), how.Pause, q.progressToKeep(&how)
	op.Past.Room = how.Room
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
		op.Past.Pause = r.Past.Pause // the job has not resumed after all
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
	if op.Final != "" {
		op.Until = q.now
	} else if delay > 0 {
		op.Until = q.now.Add(delay)
	}
	op.Past.Isolation = q.retry.isolationAfter(op.Attempt, op.Past)
	return op
}

// settleLate returns the answer for an app that reports a result (such as an ack or a nack) after the delivery has
// already ended. It changes nothing. A request that an agent has resent gets the same answer as the original. An app
// that reports a second result for a finished job gets AlreadySettled, whichever agent it asks.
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
	if !back && s.Again { // the job may have started again before the repeated request arrived
		b, back = q.previousAttempts[s.Seq]
	}
	// An agent that returns a job records its own reason. A different reason therefore shows that the app's delay or
	// backoff was not applied.
	overtaken := s.By == "" && (s.Result == Snooze || s.Result == Nack) && shorten(b.Why) != shorten(s.Reason)
	if back && b.From == s.Delivery && s.Result != Ack && (s.Result != Reject || b.Final != "") && !overtaken {
		return OK
	}
	if s.Again && s.Timed && s.Result == Nack && s.Delay == 0 { // the app asked only for another attempt, and it does not matter what caused that attempt
		return OK
	}
	return Expired
}

// The reasons for which a job fails permanently.
const (
	MaxAttempts = "max_attempts"
	Rejected    = "rejected"
)

// maxReasonBytes is how much of the error text the journal keeps for a job that will be retried. It is small, because
// very many jobs can fail at once.
const maxReasonBytes = 60

func shorten(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
}

// applyBackOp records an operation that requeues a job or marks it as permanently failed, and updates the scheduler. If
// the job would be retried, but a newer job with the same id has replaced it, applyBackOp finishes the job instead.
func (q *Queue) applyBackOp(s *share, op journal.Op) {
	switch {
	case op.Final == "" && q.state.Stale[op.Seq] && !op.Past.Pause.Protects():
		q.finish(op.Seq, journal.Replaced)
		return
	case op.Final == "":
		op.Why = strings.Clone(shorten(op.Why))
	case !q.mayJournalLongError():
		q.longErrors[op.Seq], op.Why = op.Why, strings.Clone(shorten(op.Why))
	}
	q.decide(op)
	q.refreshAfterChange(s)
}

// refreshAfterChange updates the scheduler after a change to the jobs of a share (one tenant's jobs at one priority
// level). If the tenant has just reached its in-flight limit or dropped below it, the tenant's other levels are updated
// too.
func (q *Queue) refreshAfterChange(s *share) {
	if q.updateCapped(s.tenant) {
		q.refreshTenant(s.tenant)
	} else {
		q.refresh(s)
	}
}

// refreshAfterRelease is a cheaper form of refreshAfterChange. Use it when a share (one tenant's jobs at one priority
// level) has freed a slot, and its waiting jobs are unchanged. If the share is already eligible for turns, no limit was
// holding it back, so only the totals for status reports need an update.
func (q *Queue) refreshAfterRelease(s *share) {
	if s.awake {
		q.totals.markDirty(s.tenant)
	} else {
		q.refreshAfterChange(s)
	}
}

// finish ends job seq with the given reason, and updates the scheduler. The job must be in the job table, which means
// that it has left the backlog.
func (q *Queue) finish(seq uint64, why string) { q.finishWith(q.rereads.get(seq), seq, why) }

// finishWith is like Queue.finish, but also passes the job's message to the callback registered with [Queue.Observe].
// The message can be nil.
func (q *Queue) finishWith(m *Message, seq uint64, why string) {
	s := shareOfJob(q.jobs.Get(seq))
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: seq, Line: q.jobs.SubjectOf(seq), Why: why})
	q.refreshAfterChange(s)
}
