package queue

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// isKnownPlan reports whether a name is that of a plan. One that the definition does not have says nothing.
func (q *Queue) isKnownPlan(name string) bool {
	_, ok := q.def.Plans[name]
	return ok
}

// learnPlan notes the plan that a message of the queue names: its tenant has that from then on.
func (q *Queue) learnPlan(subject string, at journal.Mark, plan string) {
	if !q.isKnownPlan(plan) {
		q.reload.unknownPlan = q.reload.unknownPlan || plan != ""
		return
	}
	if key := AddressOf(&q.def, subject).Key; q.state.Plans[key].Seq < at.Seq {
		q.setPlan(key, journal.Named{Plan: plan, Seq: at.Seq, At: journal.InstantOf(at.At)})
	}
}

// NamePlan gives a tenant the plan of a publish that was just stored outside the queue: a delayed job or a schedule. after is the newest
// message that the leader has heard of. A name that the definition does not have is ignored.
func (q *Queue) NamePlan(now time.Time, key, plan string, published time.Time, after uint64) {
	q.advance(now)
	if q.isKnownPlan(plan) {
		q.setPlan(key, journal.Named{Plan: plan, Seq: max(after, q.Known()), At: journal.InstantOf(published)})
	}
}

// RepeatPlan is [Queue.NamePlan] for when the job of such a publish enters the queue, because its publisher may not have told the leader.
// It changes nothing if a later publish has named a plan.
func (q *Queue) RepeatPlan(now time.Time, key, plan string, published time.Time) {
	if had := q.state.Plans[key]; had.Plan != plan && (had.Plan == "" || journal.InstantOf(published) > had.At) {
		q.NamePlan(now, key, plan, published, 0)
	}
}

// setPlan gives a tenant the plan of its latest publish.
func (q *Queue) setPlan(key string, latest journal.Named) {
	// Notices come in order, reads do not. A plan that is named again has to be recorded again while a message between the two may
	// still turn up with another plan.
	had := q.state.Plans[key]
	noticed := had.Seq > q.backlog.ListedTo() && latest.Seq <= q.Known()+1
	if had.Plan == latest.Plan && (noticed || had.Seq == latest.Seq) {
		return
	}
	q.decide(journal.Op{Kind: journal.Plan, Seq: max(latest.Seq, had.Seq), Line: key, Why: latest.Plan, At: latest.At})
	if had.Plan != latest.Plan {
		q.Replan(q.now, key)
	}
}

// ReplanAll applies the plan of each tenant that has jobs.
func (q *Queue) ReplanAll() {
	for _, key := range slices.Sorted(maps.Keys(q.tenants)) {
		q.Replan(q.now, key)
	}
}

// Replan applies a tenant's plan, which may have changed.
func (q *Queue) Replan(now time.Time, key string) {
	q.advance(now)
	if t := q.tenants[key]; t != nil {
		q.applyPlan(t)
		q.refreshKey(key)
	}
}

// PlanOf returns the name of a tenant's plan; "" is none.
func (q *Queue) PlanOf(key string) string {
	plan, _ := q.planFrom(key)
	return plan
}

// planFrom also says where the plan comes from.
func (q *Queue) planFrom(key string) (plan, from string) {
	if len(q.def.Plans) == 0 {
		return "", ""
	}
	if q.assigned != nil {
		if plan = q.assigned(key); q.isKnownPlan(plan) {
			return plan, api.PlanOverride
		}
	}
	return q.UnassignedPlan(key)
}

// UnassignedPlan returns the plan that a tenant has unless an operator assigns one, and where it comes from.
func (q *Queue) UnassignedPlan(key string) (plan, from string) {
	named := q.state.Plans[key].Plan
	switch plan = q.def.PlanOf(key, named); plan {
	case "":
		return "", ""
	case q.def.Tenants[key]:
		return plan, api.PlanConfig
	case named:
		return plan, api.PlanMessages
	}
	return plan, api.PlanDefault
}

// applyPlan applies a tenant's plan.
func (q *Queue) applyPlan(t *tenant) {
	t.planVersion = q.reload.version
	if !q.keyed {
		return
	}
	t.plan = q.def.Plans[q.PlanOf(t.key)]
	t.maxInFlight = q.inFlightLimit(&t.plan)
	q.updateCapped(t)
	q.accounts.applyPlan(t)
}

// inFlightLimit returns how many jobs a tenant may have in flight under a plan; 0 is any number.
func (q *Queue) inFlightLimit(plan *config.Plan) int {
	switch {
	case q.def.SingleActiveConsumer:
		return 0 // there is one message in flight
	case q.def.OrderedKeys:
		return 1
	}
	return cmp.Or(plan.InFlight, q.def.ConcurrencyPerKey)
}
