package queue

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// isKnownPlan reports whether the queue's definition has a plan with this name. Callers ignore a plan name that is
// unknown.
func (q *Queue) isKnownPlan(name string) bool {
	_, ok := q.def.Plans[name]
	return ok
}

// learnPlan assigns a tenant the plan that one of its messages names, unless a later message has already named a plan.
// The subject gives the tenant, and the mark gives the message's sequence and stored time. An unknown plan is ignored.
func (q *Queue) learnPlan(subject string, at journal.Mark, plan string) {
	if !q.isKnownPlan(plan) {
		q.reload.unknownPlan = q.reload.unknownPlan || plan != ""
		return
	}
	if key := AddressOf(&q.def, subject).Key; q.state.Plans[key].Seq < at.Seq {
		q.setPlan(key, journal.Named{Plan: plan, Seq: at.Seq, At: journal.InstantOf(at.At)})
	}
}

// NamePlan assigns a tenant the plan that a newly stored delayed job or schedule names. A plan that the queue's
// definition does not have is ignored.
//
// Delayed jobs and schedules are stored outside the queue's stream, so they have no sequence in it. The "after"
// argument supplies one: it is the sequence of the newest message that the leader has heard of. Only later messages
// override the plan.
func (q *Queue) NamePlan(now time.Time, key, plan string, published time.Time, after uint64) {
	q.advance(now)
	if q.isKnownPlan(plan) {
		q.setPlan(key, journal.Named{Plan: plan, Seq: max(after, q.Known()), At: journal.InstantOf(published)})
	}
}

// RepeatPlan assigns a tenant the plan that a delayed or scheduled job names, when that job enters the queue.
// [Queue.NamePlan] has normally done so already, but the job's publisher might have failed to notify the leader.
// RepeatPlan changes nothing if a later publish has named a plan.
func (q *Queue) RepeatPlan(now time.Time, key, plan string, published time.Time) {
	if had := q.state.Plans[key]; had.Plan != plan && (had.Plan == "" || journal.InstantOf(published) > had.At) {
		q.NamePlan(now, key, plan, published, 0)
	}
}

// setPlan records in the journal which plan the tenant's latest publish named. If that plan differs from the previous
// one, setPlan also applies it.
func (q *Queue) setPlan(key string, latest journal.Named) {
	// Notifications of new messages arrive in order, but reads do not. So a message between the recorded one and the
	// latest may still turn up with another plan. While that is possible, an unchanged plan must be recorded again with
	// the newer sequence, or that older message would override it.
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

// ReplanAll looks up and applies the current plan of every tenant that has jobs.
func (q *Queue) ReplanAll() {
	for _, key := range slices.Sorted(maps.Keys(q.tenants)) {
		q.Replan(q.now, key)
	}
}

// Replan looks up the given tenant's current plan, and applies its limits. Call it when the tenant's plan might have
// changed.
func (q *Queue) Replan(now time.Time, key string) {
	q.advance(now)
	if t := q.tenants[key]; t != nil {
		q.applyPlan(t)
		q.refreshKey(key)
	}
}

// PlanOf returns the name of the tenant's plan, or "" if it has none.
func (q *Queue) PlanOf(key string) string {
	plan, _ := q.planFrom(key)
	return plan
}

// planFrom returns the name of the tenant's plan and its origin, such as [api.PlanOverride]. Both are "" if the tenant
// has no plan.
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

// UnassignedPlan returns the plan that the tenant would have without an operator's assignment. The second result says
// whether that plan comes from the configuration, from the tenant's messages or from the default.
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

// applyPlan looks up the tenant's plan, and updates the tenant's in-flight limit, rate limit and cost budget from it.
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

// inFlightLimit returns how many jobs a tenant with the given plan is allowed to have in flight. 0 means no limit.
func (q *Queue) inFlightLimit(plan *config.Plan) int {
	switch {
	case q.def.SingleActiveConsumer:
		return 0 // the whole queue is limited to one job in flight
	case q.def.OrderedKeys:
		return 1
	}
	return cmp.Or(plan.InFlight, q.def.ConcurrencyPerKey)
}
