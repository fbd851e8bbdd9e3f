package queue

import (
	"cmp"

	"github.com/fairlead/fairlead/fairshare"
)

// largestKeys returns the keys of the n tenants with the most jobs, and the total number of tenants that have jobs.
func (q *Queue) largestKeys(n int) (keys []string, total int) {
	if q.keyed {
		for _, t := range q.totals.bySize.top(n) {
			keys = append(keys, t.key)
		}
		for level := range q.def.Levels {
			total += q.pooled.waitingIn(level)
		}
		return keys, total + q.totals.bySize.Len()
	}
	for _, k := range q.totals.unkeyed.bySize.top(n) {
		keys = append(keys, k.key)
	}
	return keys, q.totals.unkeyed.bySize.Len()
}

// keyNumbers returns the status figures of the given tenant. The runnable argument is how many jobs the whole queue
// could start now. The tenant's own number of runnable jobs is capped at that value.
func (q *Queue) keyNumbers(key string, runnable int) KeyNumbers {
	if q.unpool(key) != nil {
		q.recount()
	}
	k := KeyNumbers{Key: key, Paused: int(q.pausedJobs.byKey[key])}
	if counted := q.totals.unkeyed.byKey[key]; counted != nil {
		k.Waiting, k.InFlight, k.Later = counted.waiting, counted.inFlight, counted.later
		if q.accounts.get(key).Snoozed <= q.at {
			k.Runnable = k.Waiting
		}
	} else if t := q.tenants[key]; t != nil && q.keyed {
		k.Waiting, k.InFlight, k.Later = t.waiting(), t.inFlight(), t.sum(countLater)
		for _, s := range t.shares {
			k.Runnable += s.demand.runnableWith(q.queueHolds(s.level).Required())
		}
	}
	k.Runnable = min(k.Runnable, runnable)
	k.Plan, k.Usage = q.PlanOf(key), q.usage.tenants[key].read(q.at)
	if b := budgetOfPlan(new(q.def.Plans[k.Plan])); b.Cost > 0 {
		k.CostLeft = new(b.remaining(q.accounts.get(key), q.at))
	}
	k.Weight = q.messageWeight(key)
	return k
}

// currentWeight returns the weight with which the tenant's next job would start, as far as that is known.
func (q *Queue) currentWeight(t *tenant) fairshare.Weight {
	if w, ok := q.configuredWeight(t); ok {
		return w
	}
	return cmp.Or(q.messageWeight(t.key), fairshare.One)
}

// messageWeight returns the fair-share weight that the tenant's next message carries. If that message is not in memory,
// it uses the latest message that was admitted or started. It returns 0 if no weight is known.
func (q *Queue) messageWeight(key string) fairshare.Weight {
	if t := q.tenants[key]; t != nil && q.keyed {
		for _, s := range t.shares {
			if m, _ := q.firstMessage(s); m != nil {
				return m.Weight
			}
		}
		if t.lastWeight != 0 && t.waiting() > 0 {
			return t.lastWeight
		}
	}
	if m := q.usage.tenants[key]; m != nil {
		return m.weight
	}
	return 0
}
