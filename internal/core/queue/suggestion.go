package queue

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/spare"
)

// suggestion returns a status message about a setting that would share the workers more fairly, or "". The warning
// about a stall takes its place. forCheck is true if the message will fail a health check, which jobs within their timeout
// must not do. Call recount first.
func (q *Queue) suggestion(forCheck bool) string {
	if q.isStalled() {
		if warning := q.describeStall().Warning; warning != "" {
			return warning
		}
	}
	if !q.def.FairShare.Enabled {
		return ""
	}
	if q.spare.on && !q.spare.fleet.IsKnown() && q.spare.rule.IsShared(q.at) {
		also := ""
		if q.def.StartsSlowly() {
			also = ", and neither has slow_start"
		}
		return fmt.Sprintf("queue %s: fair_share.spare_slots has no effect%s, because the number of slots is unknown. "+
			"A worker pulls without a session and the header Fairlead-Slots", q.def.Name, also)
	}
	return cmp.Or(q.suggestSharingByTime(), q.suggestFreeingSlots(forCheck))
}

// slotRemedies says what helps against the slow jobs of the tenant with the given key, after the given lead-in. It returns ""
// if everything is set already.
func (q *Queue) slotRemedies(leadIn, key string) string {
	if remedies := spare.Remedies(&q.def, q.PlanOf(key)); remedies != "" {
		return leadIn + remedies
	}
	return ""
}

// A tenant holds the slots if three quarters of the running jobs are its own, and have run for stuckAfter.
const stuckAfter = 3 * time.Second

// suggestFreeingSlots returns a status message if one tenant's slow jobs hold the slots, while another tenant has none
// and has been waiting. Otherwise it returns "".
func (q *Queue) suggestFreeingSlots(forCheck bool) string {
	if q.totals.byAge.Len() == 0 || q.queueHolds(0)&^holds.CountingSlots != 0 {
		return ""
	}
	running, slow := q.jobs.InFlight(), map[*tenant]int{}
	for j := range q.inFlight() {
		if q.at.Sub(j.Since) < stuckAfter || forCheck && q.isWithinTimeout(j) {
			continue
		}
		t := shareOfJob(j).tenant
		if slow[t]++; slow[t] < 2 || 4*slow[t] < 3*running {
			continue
		}
		if !slices.ContainsFunc(q.totals.byAge.top(busiestKeys), func(other *tenant) bool { return q.isShutOut(other, t) }) {
			return ""
		}
		return fmt.Sprintf("queue %s: slow jobs of tenant %q hold %d of the %d busy slots while other tenants wait. Turns cannot free a slot%s",
			q.def.Name, t.key, t.inFlight(), running, q.slotRemedies(": ", t.key))
	}
	return ""
}

// isShutOut reports whether t runs no job, although its next one has waited for a while beside the other tenant.
func (q *Queue) isShutOut(t, other *tenant) bool {
	return t.inFlight() == 0 && q.waitsBeside(t, other.key) && slices.ContainsFunc(t.shares, func(s *share) bool {
		m, _ := q.firstMessage(s)
		if m == nil || !s.awake {
			return false
		}
		if j := q.jobs.Get(m.Seq); j != nil {
			return q.at.Sub(j.Since) >= stuckAfter
		}
		return q.now.Sub(m.Stored) >= stuckAfter
	})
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

// suggestSharingByTime returns a status message that recommends dividing the workers among tenants by time instead of
// by number of jobs. It does so if one tenant gets far more worker time than its weight justifies, and otherwise returns "".
func (q *Queue) suggestSharingByTime() string {
	if q.def.FairShare.By != config.ShareByTurns || q.totals.byAge.Len() == 0 {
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
				"To share worker time instead, set fair_share: {by: time}%s",
				q.def.Name, slow.key, 100*slow.RecentSeconds/q.usage.queue.read(q.at).RecentSeconds, q.slotRemedies(". If its jobs hang, ", slow.key))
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
