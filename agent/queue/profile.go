package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// Profile is all that the leader knows of one tenant.
type Profile struct {
	KeyNumbers
	PlanFrom string       `json:"plan_from,omitempty"`
	Most     int          `json:"most,omitempty"` // jobs in flight; 0: any number
	Budgets  []api.Budget `json:"budgets,omitempty"`
	Held     []Held       `json:"held,omitempty"`
}

// Profile describes a tenant, which need not have any jobs.
func (q *Queue) Profile(now time.Time, key string) *Profile {
	q.advance(now)
	q.recount()
	p := &Profile{KeyNumbers: q.keyNumbers(key, q.startable())}
	_, p.PlanFrom = q.planFrom(key)
	var plan config.Plan
	if q.keyed {
		plan = q.def.Plans[p.Plan]
		p.Most = q.mostUnder(&plan)
	}
	a, h := q.accountOf(key), Held{Key: &key, Waiting: p.Waiting}
	hold := func(held *Held) {
		if held != nil {
			p.Held = append(p.Held, *held)
		}
	}
	if q.pausedKey(key) {
		hold(say(Held{Key: &key, Waiting: p.Waiting, Because: HeldByPause}, "the tenant is paused"))
	}
	hold(q.snoozeHeld(key, p.Waiting+p.Later))
	if p.Most > 0 && p.InFlight >= p.Most {
		hold(heldByCap(h, p.InFlight, p.Most))
	}
	hold(q.rateOf(p, &plan, a))
	hold(q.costRateOf(p, &plan, a))
	if t := q.tenants[key]; t != nil && q.keyed && (t.quarantined || t.sum(isolatedReady) > 0) {
		hold(q.tenantHeld(t, api.HeldByIsolation))
	}
	if q.paused {
		hold(say(Held{Waiting: q.waitingFrom(0), Because: HeldByPause}, "the queue is paused"))
	}
	hold(q.queueHeld(0))
	return p
}

// rateOf adds a plan's rate to a profile, and returns the hold that follows from it; nil if there is none.
func (q *Queue) rateOf(p *Profile, plan *config.Plan, a journal.Account) *Held {
	bucket := paceOf(plan.Rate, plan.Burst)
	if bucket.every == 0 {
		return nil
	}
	bucket.follow(&a, q.at)
	p.Budgets = append(p.Budgets, api.Budget{
		Name: api.HeldByRate, Limit: int64(plan.Rate.Starts), Per: plan.Rate.Unit(),
		Most: int64(bucket.burst / bucket.every), Left: bucket.left(&a, q.at), FullAt: q.ifAhead(a.Full),
	})
	if bucket.opens(&a) <= q.at {
		return nil
	}
	return heldByRate(Held{Key: &p.Key, Waiting: p.Waiting}, plan.Rate, bucket.opens(&a))
}

// costRateOf is rateOf for the cost rate.
func (q *Queue) costRateOf(p *Profile, plan *config.Plan, a journal.Account) *Held {
	b := budget(plan.CostRate)
	if b.Cost == 0 {
		return nil
	}
	b.follow(&a, q.at)
	p.Budgets = append(p.Budgets, api.Budget{
		Name: api.HeldByCostRate, Limit: b.Cost, Per: unitOf(b.Per), Most: b.Cost, Left: b.left(a, q.at), FullAt: q.ifAhead(b.refills(&a, a.Spent)),
	})
	if b.opens(&a) <= q.at {
		return nil
	}
	return heldByCost(Held{Key: &p.Key, Waiting: p.Waiting}, plan.CostRate, b.opens(&a))
}

// ifAhead returns the time of an instant that is yet to come, and else the zero time.
func (q *Queue) ifAhead(i journal.Instant) time.Time {
	if i <= q.at {
		return time.Time{}
	}
	return i.Time()
}
