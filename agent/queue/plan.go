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
	if had := q.state.Plans[key]; had.Plan == plan || had.Seq >= seq {
		return
	}
	q.decide(journal.Op{Kind: journal.Plan, Seq: seq, Line: key, Why: plan})
	if t := q.tenants[key]; t != nil {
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
