package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/holds"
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
	// An account outlasts its tenant's jobs, so its limits are described from the account itself.
	a := q.accounts.get(key)
	ofAccount := map[holds.Reason]*Held{
		holds.TenantSnoozed: q.accounts.snoozeHeld(key, p.Waiting+p.Later),
		holds.TenantRate:    q.accounts.describeRate(p, &plan, a),
		holds.TenantBudget:  q.accounts.describeCostRate(p, &plan, a),
	}
	t := q.tenantOf(key)
	if t == nil || !q.keyed && p.Waiting == 0 {
		t = &tenant{key: key}
	}
	set := q.tenantHolds(t) | q.holdsAmong(t) | holds.TenantStorage.If(q.storage.tenants[key].holdsStarts())
	for reason := range holds.Every.All() {
		h, isOfAccount := ofAccount[reason]
		if !isOfAccount && set.Has(reason) {
			h = q.describeTenantHold(reason, t)
		}
		if h != nil {
			p.Held = append(p.Held, *h)
		}
	}
	p.Held = append(p.Held, q.heldKindsOf(key, t)...)
	for reason := range q.queueHolds(t.lowestWaitingLevel()).All() {
		p.Held = append(p.Held, *q.describeQueueHold(reason))
	}
	if q.def.FairShare.Storage {
		room, held := q.retrying(t)
		p.Storage = []api.Holding{room.Holding(api.StoreRetrying, held)}
	}
	return p
}

// lowestWaitingLevel returns the least urgent level in which the tenant has a waiting job, or 0.
func (t *tenant) lowestWaitingLevel() (level int) {
	for _, s := range t.shares {
		if s.waiting() > 0 {
			level = s.level
		}
	}
	return level
}
