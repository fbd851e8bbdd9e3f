package queue

import (
	"time"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// StepCost is the declared or the actual cost of one of a job's steps.
type StepCost struct {
	Step string `json:"step"` // identifies the step within its job; never empty
	Cost int64  `json:"cost"`
}

// nextStep is the StepCharge.Step of the cost for which a job pauses. It is charged when the job resumes, and the run's
// steps draw on it while it lasts. Tying it to one name could keep parallel steps from ever beginning.
const nextStep = ""

// ChargeStep charges the declared cost of a step that the running job seq is about to begin, and reports whether it did.
// If not, the job must pause with [journal.ForBudget]. Repeating the call in the same run charges nothing more.
func (q *Queue) ChargeStep(now time.Time, seq uint64, step StepCost) bool {
	q.advance(now)
	j, run := q.jobs.Get(seq), q.state.Out[seq].Token()
	if earlier, _ := q.state.ChargeOf(seq, step.Step); earlier.Run == run {
		return true
	}
	charge := journal.StepCharge{Step: step.Step, At: q.at, Run: run}
	switch prepaid, _ := q.state.ChargeOf(seq, nextStep); {
	case prepaid.At != 0 && prepaid.Cost >= step.Cost:
		charge.At, charge.Cost, charge.Forgiven = prepaid.At, step.Cost, min(prepaid.Forgiven, step.Cost)
		prepaid.Cost, prepaid.Forgiven, prepaid.Closed = prepaid.Cost-step.Cost, prepaid.Forgiven-charge.Forgiven, prepaid.Cost == step.Cost
		q.recordCharge(seq, prepaid)
	case prepaid.At != 0:
		q.changeCharge(j, prepaid, 0)
		q.closeCharge(seq, nextStep)
	case prepaid.Run == run: // the job is about to pause for a parallel step
		return false
	}
	if step.Cost > charge.Cost && !q.maySpend(shareOfJob(j), step.Cost) {
		q.recordCharge(seq, journal.StepCharge{Step: nextStep, Cost: step.Cost, Run: run})
		return false
	}
	q.recordCharge(seq, q.changeCharge(j, charge, step.Cost))
	return true
}

// CorrectSteps replaces the declared costs of stored steps of job seq with their actual costs. It ignores a step that is
// already corrected, so it is safe to repeat.
func (q *Queue) CorrectSteps(now time.Time, seq uint64, steps []StepCost) {
	q.advance(now)
	for _, step := range steps {
		charge, open := q.state.ChargeOf(seq, step.Step)
		j := q.jobs.Get(seq)
		if !open || j == nil {
			continue
		}
		q.changeCharge(j, charge, step.Cost)
		q.closeCharge(seq, step.Step)
		if charge.Run != q.state.Out[seq].Token() { // the end of that run has counted the declared cost, and counters never fall
			step.Cost = max(step.Cost-charge.Cost, 0)
		}
		for _, m := range q.usage.forJob(q.at, seq, j.Group.Level, q.keyOf(shareOfJob(j), j.Subject)) {
			m.Cost += uint64(step.Cost)
		}
	}
}

// maySpend reports whether a running job of the share may spend the given cost now. As for a start, both budgets need a
// positive balance. A cost that would use up the queue's budget must also wait while it is another tenant's turn.
func (q *Queue) maySpend(s *share, cost int64) bool {
	own := q.accounts.get(s.key)
	if q.accounts.throttle.budget > q.at || q.keyed && budgetOfPlan(&s.tenant.plan).nextStartAt(&own) > q.at {
		return false
	}
	b, after := budgetOfQueue(&q.def.Limits), q.state.Ledger.Queue
	b.spend(&after, q.at, cost)
	b.recordCost(&after, q.at, q.at, cost)
	if b.nextStartAt(&after) <= q.at || q.paused {
		return true
	}
	level, anyWaits := q.nextLevel()
	return !anyWaits || level > s.level || q.nextShare(level) == s
}

// changeCharge changes the cost of a step in the budgets and in its tenant's share, and returns the changed charge.
func (q *Queue) changeCharge(j *jobs.Job, charge journal.StepCharge, cost int64) journal.StepCharge {
	if cost == charge.Cost {
		return charge
	}
	t := shareOfJob(j).tenant
	forgiven := q.accounts.replaceQueueCharge(charge.Cost, charge.Cost-charge.Forgiven, cost, charge.At)
	q.accounts.chargeTenant(t, tokenBucket{}, cost-charge.Cost, charge.At)
	if j.Ticket == (fairshare.Ticket{}) && q.sched.byCost { // the job has started under an earlier scheduler
		j.Ticket = fairshare.TicketOf(q.currentWeight(t))
	}
	q.sched.correct(j, 1+charge.Cost, 1+cost) // the scheduler takes a cost of 0 for 1
	q.refreshTenant(t)
	charge.Cost, charge.Forgiven = cost, max(charge.Forgiven+min(cost-charge.Cost, 0), 0)+forgiven
	return charge
}

// prepayStep charges the cost for which job seq has paused. Call it when the job has just resumed in the given run.
func (q *Queue) prepayStep(seq uint64, run journal.Delivery) {
	if wanted, ok := q.state.ChargeOf(seq, nextStep); ok && wanted.At == 0 {
		q.recordCharge(seq, q.changeCharge(q.jobs.Get(seq), journal.StepCharge{Step: nextStep, At: q.at, Run: run}, wanted.Cost))
	}
}

// endStepCharges refunds a prepayment that the ending run has not used. It returns the declared costs of the run's steps
// that have failed or were cut off. Those charges stay open, because a step may be stored although its correction is lost.
// If open charges take too much of the journal, they are closed, and such a step keeps its declared cost.
func (q *Queue) endStepCharges(j *jobs.Job, run journal.Delivery, how *Settlement) (kept int64) {
	closes := how.Result != Ack && q.state.ChargeBytes() > q.maxExtras()
	for _, charge := range q.state.Charges[j.Seq] {
		if closes && charge.Step != nextStep {
			q.closeCharge(j.Seq, charge.Step)
		}
		if charge.Run == run && charge.Step != nextStep {
			kept += charge.Cost
		}
	}
	next, ok := q.state.ChargeOf(j.Seq, nextStep)
	if next.At != 0 {
		q.changeCharge(j, next, 0)
	}
	if ok {
		// The failed steps run again first. Unless they are prepaid too, the job would never get past them.
		q.recordCharge(j.Seq, journal.StepCharge{Step: nextStep, Cost: next.Cost + kept, Closed: how.Result != Unused && how.Pause != journal.ForBudget})
	}
	return kept
}

func (q *Queue) recordCharge(seq uint64, charge journal.StepCharge) {
	q.decide(journal.Op{Kind: journal.Charge, Seq: seq, Charge: &charge})
}

func (q *Queue) closeCharge(seq uint64, step string) {
	q.recordCharge(seq, journal.StepCharge{Step: step, Closed: true})
}
