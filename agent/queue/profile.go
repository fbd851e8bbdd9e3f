package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// Profile is the leader's status report on one tenant: its job counts, its plan, its budgets and the limits that hold
// it back.
type Profile struct {
	KeyNumbers
	PlanFrom string        `json:"plan_from,omitempty"`
	Most     int           `json:"most,omitempty"` // the limit of jobs in flight; 0 means no limit
	Budgets  []api.Budget  `json:"budgets,omitempty"`
	Held     []Held        `json:"held,omitempty"`
	Storage  []api.Holding `json:"storage,omitempty"` // of the stores that only the leader can measure
}

// Profile returns the status report for the given tenant. It also works for a tenant that has no jobs.
func (q *Queue) Profile(now time.Time, key string) *Profile {
	q.advance(now)
	q.recount()
	p := &Profile{KeyNumbers: q.keyNumbers(key, q.startable())}
	_, p.PlanFrom = q.planFrom(key)
	var plan config.Plan
	if q.keyed {
		plan = q.def.Plans[p.Plan]
		p.Most = q.inFlightLimit(&plan)
	}
	a, h := q.accounts.get(key), Held{Key: &key, Waiting: p.Waiting}
	hold := func(held *Held) {
		if held != nil {
			p.Held = append(p.Held, *held)
		}
	}
	if q.isKeyPaused(key) {
		hold(explain(Held{Key: &key, Waiting: p.Waiting, Because: HeldByPause}, "the tenant is paused"))
	}
	hold(q.accounts.snoozeHeld(key, p.Waiting+p.Later))
	if p.Most > 0 && p.InFlight >= p.Most {
		hold(heldByCap(h, p.InFlight, p.Most))
	}
	hold(q.accounts.describeRate(p, &plan, a))
	hold(q.accounts.describeCostRate(p, &plan, a))
	if t := q.tenants[key]; t != nil && q.keyed && (t.quarantined || t.sum(countIsolatedReady) > 0) {
		hold(q.tenantHeld(t, api.HeldByIsolation))
	}
	if t := q.tenants[key]; t != nil && q.keyed && t.blocked() > 0 {
		hold(q.tenantHeld(t, api.HeldByLock))
	}
	if q.def.FairShare.Storage {
		hold(q.storageHeld(key, p.Waiting))
		room, held := q.retrying(q.tenants[key])
		p.Storage = []api.Holding{room.Holding(api.StoreRetrying, held)}
	}
	if q.paused {
		hold(explain(Held{Waiting: q.waitingFrom(0), Because: HeldByPause}, "the queue is paused"))
	}
	hold(q.queueHeld(0))
	return p
}
