package overview

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

const (
	// minRecentCount is the value to which one attempt decays in the leader's counters after three minutes. Smaller
	// values count as no recent activity.
	minRecentCount = 1.0 / 64

	// hogFactor decides when one tenant crowds out another. Its jobs must be hogFactor times as long, and it must have
	// hogFactor times the worker time per weight.
	hogFactor = 4
	// To count as monopolizing workers, a tenant needs at least hogSeconds of recent worker time, and hogShare of the
	// queue's total. This also limits how many tenants must be compared.
	hogSeconds = 2
	hogShare   = 0.05
	// shareSlack is the fraction of its fair share below which a tenant counts as underserved. It is less than 1,
	// because the shares of equal tenants fluctuate.
	shareSlack = 0.9
	// assumedSeconds is the shortest job duration that is assumed for a tenant with no recently started job.
	assumedSeconds = 1
)

// recentUsage holds the recent worker time and attempt counts of one tenant or a group of tenants. The queue's leader
// keeps these values and lets them decay over time. They are therefore the same at every agent, and can be used without
// subtracting an earlier reading.
type recentUsage struct {
	held, ran              float64 // seconds: slot time of all attempts, and run time of the ended ones
	started, ended, failed float64 // attempts, excluding snoozes
}

func recentOf(u *api.Usage) recentUsage {
	if u == nil {
		return recentUsage{}
	}
	return recentUsage{u.RecentSeconds, u.RecentRunSeconds, max(u.RecentStarts-u.RecentSnoozed, 0), u.RecentEnded, u.RecentFailed}
}

func (r recentUsage) plus(o recentUsage) recentUsage {
	return recentUsage{r.held + o.held, r.ran + o.ran, r.started + o.started, r.ended + o.ended, r.failed + o.failed}
}

func (r recentUsage) minus(o recentUsage) recentUsage {
	return recentUsage{max(r.held-o.held, 0), max(r.ran-o.ran, 0), max(r.started-o.started, 0), max(r.ended-o.ended, 0), max(r.failed-o.failed, 0)}
}

// jobSeconds returns the average worker time per started job, in seconds. It includes jobs that hang, which an average
// over ended attempts would miss.
func (r recentUsage) jobSeconds() float64 {
	if r.started < minRecentCount {
		return max(r.held, assumedSeconds)
	}
	return r.held / r.started
}

// work returns the cost, worker time, failure rate and run time of a group of tenants. all is the tally of the whole
// queue, and window is the window's length in seconds.
func (t tally) work(all tally, window float64) api.Work {
	w := api.Work{
		CostShare: ratio(float64(t.cost), float64(all.cost)), CostPerSecond: ratio(float64(t.cost), window),
		DonePerSecond: ratio(float64(t.done), window), SnoozedPerSecond: ratio(float64(t.snoozed), window),
	}
	if all.recent.started >= minRecentCount || all.recent.held >= hogSeconds {
		w.TimeShare = min(ratio(t.recent.held, all.recent.held), 1)
	}
	if t.recent.ended >= minRecentCount {
		w.Measured = true
		w.FailureRate = min(t.recent.failed/t.recent.ended, 1) // a timeout counts as failed before its attempt has ended
		w.RunSeconds = t.recent.ran / t.recent.ended
	}
	return w
}

// unsnoozed returns the number of deliveries that did not end in a snooze.
func (g deliveryStats) unsnoozed() uint64 { return g.deliveries - min(g.snoozed, g.deliveries) }

// snoozedRecently reports whether any of the tenant's jobs was snoozed recently.
func (t tenant) snoozedRecently() bool {
	return t.snoozed > 0 || t.Usage != nil && t.Usage.RecentSnoozed >= minRecentCount
}

// belowShare reports whether the tenant gets clearly less of the queue's service than its weight entitles it to. The
// last argument selects the measure: worker time, cost or, by default, deliveries. If the whole queue's total is zero,
// no comparison is possible. The result is then true only if the tenant's jobs are being snoozed.
func (t tenant) belowShare(all tally, by string) bool {
	has, total := float64(t.unsnoozed()), float64(all.unsnoozed())
	switch by {
	case config.ShareByTime:
		has, total = t.recent.held, all.recent.held
	case config.ShareByCost:
		has, total = float64(t.cost), float64(all.cost)
	}
	if total == 0 {
		return t.snoozedRecently()
	}
	return has/total < shareSlack*t.weight/all.weight
}

// noisyByTime returns the keys of the tenants that delay others with long jobs. Such a tenant takes more than its fair
// share of worker time while another tenant waits. A tenant that only uses workers that no other tenant needs is not
// included. The hidden argument is the sum of the tenants that are missing from the list.
func noisyByTime(all []tenant, hidden tally) (keys []string) {
	total := hidden
	for _, one := range all {
		total.add(one.tally)
	}
	for _, one := range all {
		over := one.recent.held >= hogSeconds && one.recent.held/total.recent.held > max(one.weight/total.weight, hogShare)
		if over && one.InFlight > 0 && slices.ContainsFunc(all, one.crowdsOut) {
			keys = append(keys, one.Key)
		}
	}
	return keys
}

// crowdsOut reports whether tenant t is keeping the other tenant from the workers. That is the case if the other tenant
// has waiting jobs, while t runs far longer jobs and gets far more worker time relative to its weight.
func (t tenant) crowdsOut(other tenant) bool {
	return other.waiting > 0 && !other.Paused &&
		t.recent.jobSeconds() > hogFactor*other.recent.jobSeconds() &&
		t.recent.held/t.weight > hogFactor*other.recent.held/other.weight
}
