package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/agent/journal"
)

// learn notes the plan that a message names: its tenant has that from then on. A name that the definition does not have says nothing.
func (q *Queue) learn(line string, seq uint64, plan string) {
	if _, ok := q.def.Plans[plan]; !ok {
		return
	}
	key := AddressOf(&q.def, line).Key
	// Notices come in order, reads do not. A plan that is named again has to be recorded again while a message between the two may
	// still turn up with another plan.
	had := q.state.Plans[key]
	noticed := had.Seq > q.backlog.ListedTo() && seq <= q.Known()+1
	if had.Seq >= seq || had.Plan == plan && noticed {
		return
	}
	q.decide(journal.Op{Kind: journal.Plan, Seq: seq, Line: key, Why: plan})
	if t := q.tenants[key]; t != nil && had.Plan != plan {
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
