package queue

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

// largestKeys returns the n keys with the most jobs, and how many keys have any.
func (q *Queue) largestKeys(n int) (keys []string, total int) {
	if q.keyed {
		for _, t := range q.totals.bySize.top(n) {
			keys = append(keys, t.key)
		}
		return keys, q.totals.bySize.Len()
	}
	for _, k := range q.totals.unkeyed.bySize.top(n) {
		keys = append(keys, k.key)
	}
	return keys, q.totals.unkeyed.bySize.Len()
}

// keyNumbers returns the figures of a key, in a queue in which so many jobs could start.
func (q *Queue) keyNumbers(key string, runnable int) KeyNumbers {
	k := KeyNumbers{Key: key}
	if counted := q.totals.unkeyed.byKey[key]; counted != nil {
		k.Waiting, k.InFlight, k.Later = counted.waiting, counted.inFlight, counted.later
		if q.accounts.get(key).Snoozed <= q.at {
			k.Runnable = k.Waiting
		}
	} else if t := q.tenants[key]; t != nil && q.keyed {
		k.Waiting, k.InFlight, k.Later = t.waiting(), t.inFlight(), t.sum(countLater)
		for _, s := range t.shares {
			k.Runnable += s.runnable
		}
	}
	k.Runnable = min(k.Runnable, runnable)
	k.Plan, k.Usage = q.PlanOf(key), q.usage.tenants[key].read(q.at)
	if b := budget(q.def.Plans[k.Plan].CostRate); b.Cost > 0 {
		k.CostLeft = new(b.remaining(q.accounts.get(key), q.at))
	}
	k.Weight = q.messageWeight(key)
	return k
}

// messageWeight returns the weight on a tenant's next message, or failing that on the last one that was heard of or started; 0 is none.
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
	// Sharing by time is suggested when the busiest tenant's jobs are so many times as long, and its time per weight so many times as
	// much, as those of a tenant that waits.
	slowFactor = 4
	// That takes so many recent seconds of the one, and starts of the other.
	evidenceSeconds = 2
	evidenceStarts  = 2
)

// suggestion says when turns give a tenant far more time than its weight. The census must be up to date.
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
		// A snooze is no short job.
		longer := slow.RecentSeconds*(u.RecentStarts-u.RecentSnoozed) > slowFactor*u.RecentSeconds*(slow.RecentStarts-slow.RecentSnoozed)
		if longer && slow.RecentSeconds/q.configuredWeightOrOne(q.tenants[slow.key]) > slowFactor*u.RecentSeconds/q.configuredWeightOrOne(t) {
			return fmt.Sprintf("queue %s: tenant %q holds %.0f %% of the worker time while others wait. The queue shares by number of jobs, and ignores how long jobs take. "+
				"To share worker time instead, set fair_share: {by: time}", q.def.Name, slow.key, 100*slow.RecentSeconds/q.usage.queue.read(q.at).RecentSeconds)
		}
	}
	return ""
}

// waitsBeside reports whether a tenant waits in a level in which another one waits or runs.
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
