package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file charges jobs to the accounts, and corrects the charge when a delivery ends.

// chargeStart charges the start of job seq to the rate limits and cost budgets of the queue and of the tenant t.
// An interrupted job is not charged, so do not call it for one.
func (s *accounts) chargeStart(t *tenant, seq uint64, cost int64) {
	ledger := &s.state.Ledger
	if s.ceiling.limit > 0 {
		interval := s.ceiling.countStart(ledger.Starts, s.clock.at)
		ledger.Use("", &journal.Usage{Account: ledger.Queue, Queue: true, Starts: []journal.Starts{interval}})
		if s.firstChangedInterval == 0 {
			s.firstChangedInterval = interval.First
		}
	}
	s.bucket.takeToken(&ledger.Queue, s.clock.at)
	budgetOfQueue(&s.def.Limits).recordCost(&ledger.Queue, s.clock.at, s.clock.at, cost)
	forgiven := s.chargeQueue(cost)
	if most := s.def.Limits.CostRate.Cost; most > 0 && cost > most {
		s.charged[seq] = cost - forgiven
	}
	s.chargeTenant(t, t.bucket, cost, s.clock.at)
}

// chargeQueue charges a cost to the queue's cost budget. A negative cost is a refund. If the queue's debt then exceeds
// one period's budget, the excess is written off, so that one tenant's costly job cannot stop all other tenants for
// long. chargeQueue returns the amount written off.
func (s *accounts) chargeQueue(cost int64) (forgiven int64) {
	if b := budgetOfQueue(&s.def.Limits); b.Cost > 0 || s.bucket.tokenInterval > 0 {
		b.spend(&s.state.Ledger.Queue, s.clock.at, cost)
		forgiven = b.capDebt(&s.state.Ledger.Queue)
		s.queueChanged = true
		s.updateQueueStart()
	}
	return forgiven
}

// chargeTenant charges a cost to the tenant's cost budget, and takes one token from the given bucket, which is the
// tenant's rate limit. Pass the zero tokenBucket to charge only the cost. The "started" argument is for
// budget.recordCost.
func (s *accounts) chargeTenant(t *tenant, bucket tokenBucket, cost int64, started journal.Instant) {
	if b := budgetOfPlan(&t.plan); b.Cost > 0 || bucket.tokenInterval > 0 {
		a := s.get(t.key)
		bucket.takeToken(&a, s.clock.at)
		b.spend(&a, s.clock.at, cost)
		b.recordCost(&a, s.clock.at, started, cost)
		s.save(t, t.key, a)
	}
}

// refundStart gives a tenant back the rate-limit token that it spent on a job that reached no handler. The "started"
// argument is the time at which the job was handed out. Without the refund, a tenant that is limited to ten jobs an
// hour would lose six minutes. refundStart reports whether the account has changed.
func (s *accounts) refundStart(t *tenant, started journal.Instant) bool {
	a := s.get(t.key)
	if !t.bucket.refund(&a, max(s.clock.at.Sub(started), 0)) {
		return false
	}
	s.save(t, t.key, a)
	return true
}

// refundQueueStart stops counting a job against the queue's rate limit, because the job reached no handler. The
// argument is the time at which the job was handed out.
func (s *accounts) refundQueueStart(started journal.Instant) {
	if s.bucket.tokenInterval == 0 {
		return
	}
	ledger := &s.state.Ledger
	s.bucket.refund(&ledger.Queue, max(s.clock.at.Sub(started), 0))
	for i, interval := range ledger.Starts {
		if interval.First <= started && started <= interval.Last && interval.Count > 0 {
			ledger.Starts[i].Count--
			s.firstChangedInterval = min(cmp.Or(s.firstChangedInterval, interval.First), interval.First)
		}
	}
	s.queueChanged = true
	s.updateQueueStart()
}

// correctQueueCharge replaces the declared cost of job seq with its actual cost in the queue's budget. The
// "started" argument is for budget.recordCost.
func (s *accounts) correctQueueCharge(seq uint64, declared, actual int64, started journal.Instant) {
	charged, known := s.charged[seq]
	// A job that costs at most one period's budget was charged in full. For a costlier job that an earlier leader
	// started, one period's budget is the least that can have been charged.
	if !known {
		charged = min(declared, s.def.Limits.CostRate.Cost)
	}
	s.replaceQueueCharge(declared, charged, actual, started)
}

// replaceQueueCharge replaces a declared cost with the actual one in the queue's budget. The "charged" argument is the part
// of the declared cost that was not written off. The result is what this call writes off.
func (s *accounts) replaceQueueCharge(declared, charged, actual int64, started journal.Instant) (forgiven int64) {
	budgetOfQueue(&s.def.Limits).recordCost(&s.state.Ledger.Queue, s.clock.at, started, actual-declared)
	return s.chargeQueue(max(actual-declared, 0) + min(actual-charged, 0)) // a debt that was written off is not refunded
}

// forgetCharge drops what the accounts know about the declared cost of job seq, unless a later run can still correct it.
// Call it when the job has changed to a state without a slot.
func (s *accounts) forgetCharge(seq uint64) {
	if len(s.charged)+len(s.chargedAt) > 0 && s.state.Back[seq].Past.Payment != journal.PaidDeclared {
		delete(s.charged, seq)
		delete(s.chargedAt, seq)
	}
}

// NotNeeded is the reason for which a capsule returns a job that no pull can accept any more.
const NotNeeded = "no worker needed it any more"

// refundTurn keeps a job that reached no app from waiting for another round of all tenants.
//
// A tenant with other waiting jobs gets no refund. A returned batch can span several rounds, so refunding it would
// clear every debt, and the oldest backlog would go first each time.
//
// A job that agents refuse again and again must not block the other tenants. So after its first delivery, a job is
// refunded only if it cannot be the cause: it has never failed, and was merely not needed.
func (q *Queue) refundTurn(j *jobs.Job, attempt int, reason string) {
	if shareOfJob(j).waiting() > 0 {
		return
	}
	if _, repeated := q.previousAttempts[j.Seq]; !repeated || attempt == 1 && reason == NotNeeded {
		q.sched.refund(q.elapsed(), j, q.at.Sub(j.Since))
	}
}

// refundRates gives back what a job's start took from the rate limits, because no handler has run. If the job's tenant
// was erased, only the queue gets a refund.
func (q *Queue) refundRates(j *jobs.Job, erased bool) {
	if t := shareOfJob(j).tenant; !erased && q.accounts.refundStart(t, j.Since) {
		q.refreshTenant(t)
	}
	q.accounts.refundQueueStart(j.Since)
}

// correctCharge replaces a job's declared cost with its actual cost in the accounts, when the run r ends. It returns the
// bill. A delivery that reached no app is refunded. Call correctCharge before the job's slot is freed.
//
// Set erased if the data of the job's tenant was erased. Only the queue-wide accounts change then, because the tenant's
// key might belong to a new tenant by now.
func (q *Queue) correctCharge(j *jobs.Job, r *journal.Running, how *Settlement, erased bool) bill {
	t, b, started := shareOfJob(j).tenant, billFor(r, how), j.Since
	if r.Past.Payment == journal.PaidDeclared {
		started = q.accounts.chargedAt[j.Seq]
	} else if b.payment == journal.PaidDeclared && budgetOfQueue(&q.def.Limits).burst+t.plan.CostBurst > 0 {
		q.accounts.chargedAt[j.Seq] = started
	}
	if b.actual == b.charged {
		return b
	}
	q.accounts.correctQueueCharge(j.Seq, b.charged, b.actual, started)
	if !erased {
		q.sched.correct(j, b.charged, b.actual)
		q.accounts.chargeTenant(t, tokenBucket{}, b.actual-b.charged, started)
		q.refreshTenant(t)
	}
	return b
}
