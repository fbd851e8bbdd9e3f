package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/journal"
)

// namesPlan reports whether a name is that of a plan. One that the definition does not have says nothing.
func (q *Queue) namesPlan(name string) bool {
	_, ok := q.def.Plans[name]
	return ok
}

// learn notes the plan that a message of the queue names: its tenant has that from then on.
func (q *Queue) learn(line string, at journal.Mark, plan string) {
	if !q.namesPlan(plan) {
		return
	}
	if key := AddressOf(&q.def, line).Key; q.state.Plans[key].Seq < at.Seq {
		q.setPlan(key, journal.Named{Plan: plan, Seq: at.Seq, At: journal.InstantOf(at.At)})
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
	if t := q.tenants[key]; t != nil && had.Plan != latest.Plan {
		q.provide(t)
		q.again(key)
	}
}

// PlanOf returns the name of a tenant's plan; "" is none.
func (q *Queue) PlanOf(key string) string { return q.def.PlanOf(key, q.state.Plans[key].Plan) }

// provide applies a tenant's plan.
func (q *Queue) provide(t *tenant) {
	if !q.keyed {
		return
	}
	t.plan = q.def.Plans[q.PlanOf(t.key)]
	switch {
	case q.def.SingleActiveConsumer:
		t.most = 0 // there is one message in flight
	case q.def.OrderedKeys:
		t.most = 1
	default:
		t.most = cmp.Or(t.plan.InFlight, q.def.ConcurrencyPerKey)
	}
	q.recap(t)
	q.followPlan(t)
}
