package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file has the rules that tell a pause between a job's steps from an ordinary snooze. DESIGN.md has the reasons.

// maxLargeProgress limits the large progress values in the journal, because each snapshot copies them all.
const maxLargeProgress = 4096

// deadlineSlack is how far clocks and delays can move the end of a job's pause from the deadline of its wait.
const deadlineSlack = 10 * time.Second

// recognizeGivingWay marks a snooze of 0s as a pause if the leader has told the job to give way. Some workers do not
// say that they pause, and they send the cost 0 if their handler has reported none.
func recognizeGivingWay(j *jobs.Job, how *Settlement) {
	if !j.AskedToGiveWay || how.Result != Snooze || how.Pause != 0 || how.Delay != 0 || scopeOf(how) != 0 {
		return
	}
	how.Pause = journal.GaveWay
	if how.Cost != nil && *how.Cost == 0 {
		how.Cost = nil
	}
}

// Signal tells the queue that a signal for job seq is stored. A job that waits for signals becomes ready. A
// running job may already have looked for the signal, so its next such wait ends at once. The deadline is that of
// the job's wait.
func (q *Queue) Signal(now time.Time, seq uint64, deadline time.Time) {
	q.advance(now)
	switch j, past := q.jobs.Get(seq), q.state.Back[seq].Past; {
	case j == nil:
	case j.State.HasSlot():
		j.Signalled = true
	case j.State == jobs.BackingOff && past.Pause == journal.ForSignal:
		q.makeReady(seq, past)
	// The records of 0.6.0 have the pause as an ordinary snooze, which still ends at the deadline.
	case j.State == jobs.BackingOff && past.Pause == 0 && past.Snoozes > 0 && q.state.Back[seq].Until.Sub(deadline).Abs() < deadlineSlack:
		q.makeReady(seq, past)
	}
}

// isProtected reports whether job seq is in a pause that protects it; see [journal.Pause.Protects].
func (q *Queue) isProtected(seq uint64) bool { return q.state.Back[seq].Past.Pause.Protects() }

// HasExpired reports whether the TTL of the waiting job m ends that job at now.
func (q *Queue) HasExpired(now time.Time, m *Message) bool {
	return !m.Expires.IsZero() && !m.Expires.After(now) && !q.isProtected(m.Seq)
}

// progressToKeep returns the progress that the journal should record with the end of a delivery, or "". A large value is
// kept only while its tenant has begun fewer jobs than there is room for such values, so that other tenants find room too.
// It is also dropped if the journal is getting full.
func (q *Queue) progressToKeep(how *Settlement) string {
	grows := len(how.Progress) > journal.SmallProgress && len(q.state.Progress[how.Seq]) <= journal.SmallProgress
	switch {
	case how.Pause == 0:
		return ""
	case grows && q.jobs.Get(how.Seq).Group.Len() > maxLargeProgress-q.state.LargeProgress(), grows && q.journalRoom().IsCrowded():
		return journal.NoProgress
	}
	return string(how.Progress)
}

// bill says how the end of a run changes what its attempt has paid.
type bill struct {
	charged int64 // the declared cost, if it stands charged; otherwise 0
	actual  int64 // the cost that replaces it
	payment journal.Payment
}

// billFor works out the bill for the run r. An attempt pays its declared cost once, however often it pauses. The first
// reported cost replaces that, and later ones add to it.
func billFor(r *journal.Running, how *Settlement) bill {
	b := bill{payment: r.Past.Payment}
	if b.payment != journal.PaidReported {
		b.charged = r.Terms.Cost()
	}
	switch {
	case how.Cost != nil && how.Result != Unused:
		b.actual, b.payment = max(*how.Cost, 0), journal.PaidReported
	case b.payment != journal.Unpaid:
		b.actual = b.charged
	case how.Result != Unused && !how.NoWork:
		b.actual, b.payment = b.charged, journal.PaidDeclared
	}
	// A handler that reports its costs has paid only for the past, so the run after its sleep needs a new estimate.
	needsEstimate := how.Pause.Waits() && b.payment == journal.PaidReported
	if needsEstimate || how.Pause == 0 && how.Result != Unused {
		b.payment = journal.Unpaid
	}
	return b
}

// settled returns the part of the cost that no later run can correct.
func (b bill) settled() int64 {
	if b.payment == journal.PaidDeclared {
		return 0
	}
	return b.actual
}
