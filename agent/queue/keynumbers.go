package queue

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/config"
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
	k := KeyNumbers{Key: key}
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

const (
	// Sharing by time is suggested when the busiest tenant's jobs take more than slowFactor times as long as those of a
	// waiting tenant, and it also gets more than slowFactor times as much worker time per weight.
	slowFactor = 4
	// The suggestion needs at least evidenceSeconds of recent worker time from the busiest tenant, and evidenceStarts
	// recent starts from the waiting tenant.
	evidenceSeconds = 2
	evidenceStarts  = 2
)

// suggestion returns a status message that recommends dividing the workers among tenants by time instead of by number
// of jobs. It does so if one tenant gets far more worker time than its weight justifies, and otherwise returns "". Call
// recount first.
func (q *Queue) suggestion() string {
	if !q.def.FairShare.Enabled || q.def.FairShare.By != config.ShareByTurns || q.totals.byAge.Len() == 0 {
		return ""
	}
	busiest := q.usage.busiest(q.at, 1)
	if len(busiest) == 0 || busiest[0].RecentSeconds < evidenceSeconds || q.tenants[busiest[0].key] == nil {
		return ""
	}
	slow := busiest[0]
	for _, t := range q.totals.byAge.top(busiestKeys) {
		u := q.usage.tenants[t.key].read(q.at)
		if u == nil || u.RecentStarts-u.RecentSnoozed < evidenceStarts || !q.waitsBeside(t, slow.key) {
			continue
		}
		// Snoozed attempts are left out, because they would look like short jobs.
		longer := slow.RecentSeconds*(u.RecentStarts-u.RecentSnoozed) > slowFactor*u.RecentSeconds*(slow.RecentStarts-slow.RecentSnoozed)
		if longer && slow.RecentSeconds/q.configuredWeightOrOne(q.tenants[slow.key]) > slowFactor*u.RecentSeconds/q.configuredWeightOrOne(t) {
			return fmt.Sprintf("queue %s: tenant %q holds %.0f %% of the worker time while others wait. The queue shares by number of jobs, and ignores how long jobs take. "+
				"To share worker time instead, set fair_share: {by: time}", q.def.Name, slow.key, 100*slow.RecentSeconds/q.usage.queue.read(q.at).RecentSeconds)
		}
	}
	return ""
}

// waitsBeside reports whether two tenants compete for workers. They do if, at some priority level, t has a job ready
// and the other tenant has a job ready or running.
func (q *Queue) waitsBeside(t *tenant, other string) bool {
	return slices.ContainsFunc(t.shares, func(s *share) bool {
		o := q.shares[shareKey{s.level, other}]
		return s.awake && o != nil && (o.awake || o.jobs.Count(jobs.Running) > 0)
	})
}

func (q *Queue) configuredWeightOrOne(t *tenant) float64 {
	w, _ := q.configuredWeight(t)
	return float64(cmp.Or(w, fairshare.One))
}
