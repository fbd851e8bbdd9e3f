package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file describes snoozes, rates and budgets for status.

// snoozeHeld returns a status entry that describes the given tenant's snooze, or nil if the tenant is not snoozed. The
// entry reports the given number of waiting jobs.
func (s *accounts) snoozeHeld(key string, waiting int) *Held {
	until := s.get(key).Snoozed
	if until <= s.clock.at {
		return nil
	}
	return s.heldBySnooze(Held{Key: &key, Waiting: waiting}, "it is", until)
}

// heldBySnooze returns a copy of the status entry h that explains that jobs are snoozed until the given time. The "who"
// argument supplies the first words of the explanation, such as "the queue is".
func (s *accounts) heldBySnooze(h Held, who string, until journal.Instant) *Held {
	h.Because, h.Until = api.HeldBySnooze, until.Time()
	return explain(h, who+" snoozed for another "+max(until.Sub(s.clock.at).Round(time.Second), time.Second).String())
}

// describeRate adds the plan's rate limit and its remaining tokens to p.Budgets. If the limit keeps the tenant's jobs
// from starting now, it returns a status entry that says so; otherwise it returns nil.
func (s *accounts) describeRate(p *Profile, plan *config.Plan, a journal.Account) *Held {
	bucket := newTokenBucket(plan.Rate, plan.Burst)
	if bucket.tokenInterval == 0 {
		return nil
	}
	bucket.adapt(&a, s.clock.at)
	p.Budgets = append(p.Budgets, api.Budget{
		Name: api.HeldByRate, Limit: int64(plan.Rate.Starts), Per: plan.Rate.Unit(),
		Most: int64(bucket.fillTime / bucket.tokenInterval), Left: bucket.tokensLeft(&a, s.clock.at), FullAt: s.clock.timeIfFuture(a.Full),
	})
	if bucket.nextStartAt(&a) <= s.clock.at {
		return nil
	}
	return heldByRate(Held{Key: &p.Key, Waiting: p.Waiting}, plan.Rate, bucket.nextStartAt(&a))
}

// describeCostRate adds the plan's cost budget and its remaining amount to p.Budgets. If the budget is spent, it
// returns a status entry that says so; otherwise it returns nil.
func (s *accounts) describeCostRate(p *Profile, plan *config.Plan, a journal.Account) *Held {
	b := budgetOfPlan(plan)
	if b.Cost == 0 {
		return nil
	}
	b.adapt(&a, s.clock.at)
	p.Budgets = append(p.Budgets, api.Budget{
		Name: api.HeldByCostRate, Limit: b.Cost, Per: unitOf(b.Per), Most: b.capacity(), Left: b.remaining(a, s.clock.at), FullAt: s.clock.timeIfFuture(b.refilledAt(&a, a.Spent)),
	})
	if b.nextStartAt(&a) <= s.clock.at {
		return nil
	}
	return heldByCost(Held{Key: &p.Key, Waiting: p.Waiting}, b, b.nextStartAt(&a))
}
