package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// This file charges jobs to the accounts, and corrects the charge when a delivery ends.

// chargeStart charges the start of job seq to the rate limits and cost budgets of the queue and of the tenant t.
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
	forgiven := s.chargeQueue(cost)
	if most := s.def.Limits.CostRate.Cost; most > 0 && cost > most {
		s.charged[seq] = cost - forgiven
	}
	s.chargeTenant(t, t.bucket, cost)
}

// chargeQueue charges cost to the queue's budget; a negative cost is a refund. One tenant's job must not stop all other
// tenants for long, so any debt beyond one period's budget is written off. chargeQueue returns the amount written off.
func (s *accounts) chargeQueue(cost int64) (forgiven int64) {
	if b := budget(s.def.Limits.CostRate); b.Cost > 0 || s.bucket.tokenInterval > 0 {
		b.spend(&s.state.Ledger.Queue, s.clock.at, cost)
		forgiven = b.capDebt(&s.state.Ledger.Queue)
		s.queueChanged = true
		s.updateQueueStart()
	}
	return forgiven
}

// chargeTenant charges cost to the tenant's budget, and takes a token from its rate limit, bucket. Pass the zero
// tokenBucket to charge only the cost.
func (s *accounts) chargeTenant(t *tenant, bucket tokenBucket, cost int64) {
	if b := budget(t.plan.CostRate); b.Cost > 0 || bucket.tokenInterval > 0 {
		a := s.get(t.key)
		bucket.takeToken(&a, s.clock.at)
		b.spend(&a, s.clock.at, cost)
		s.save(t, t.key, a)
	}
}

// refundStart gives a tenant back the rate token of a job that was handed out at started but reached no app. At ten
// jobs an hour, that start would otherwise cost the tenant six minutes. It reports whether the account has changed.
func (s *accounts) refundStart(t *tenant, started journal.Instant) bool {
	a := s.get(t.key)
	if !t.bucket.refund(&a, max(s.clock.at.Sub(started), 0)) {
		return false
	}
	s.save(t, t.key, a)
	return true
}

// refundQueueStart takes a start back out of the queue's rate limit, for a job that was handed out at started but
// reached no app.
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

// correctQueueCharge replaces the declared cost of job seq with its actual cost in the queue's budget. Call it once for
// each delivery that ends.
func (s *accounts) correctQueueCharge(seq uint64, declared, actual int64) {
	charged, known := s.charged[seq]
	delete(s.charged, seq)
	if actual == declared {
		return
	}
	// A job that costs at most one period's budget was charged in full. For a costlier job that an earlier leader
	// started, one period's budget is the least that can have been charged.
	if !known {
		charged = min(declared, s.def.Limits.CostRate.Cost)
	}
	s.chargeQueue(max(actual-declared, 0) + min(actual-charged, 0)) // a debt that was written off is not refunded
}

// correctCharge adjusts the accounts to the actual cost of a delivery that is ending, and returns that cost. Call it
// while the job still has its slot. A delivery that reached no app is refunded. If erased is true, the job's tenant was
// erased and its key may belong to a new tenant by now, so only the accounts of the whole queue change.
func (q *Queue) correctCharge(j *jobs.Job, declared int64, how *Settlement, erased bool) (actual int64) {
	t := shareOfJob(j).tenant
	actual = declared
	if how.Result == Unused {
		actual = 0
		if !erased && q.accounts.refundStart(t, j.Since) {
			q.refreshTenant(t)
		}
		q.accounts.refundQueueStart(j.Since)
	} else if how.Cost != nil {
		actual = max(*how.Cost, 0)
	}
	q.accounts.correctQueueCharge(j.Seq, declared, actual)
	if actual != declared && !erased {
		q.sched.correct(j, declared, actual)
		q.accounts.chargeTenant(t, tokenBucket{}, actual-declared)
		q.refreshTenant(t)
	}
	return actual
}
