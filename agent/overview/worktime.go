package overview

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

const (
	// minRecentCount is what remains of one attempt after three minutes. Less than that is no longer recent.
	minRecentCount = 1.0 / 64

	// A tenant crowds another out if its jobs are hogFactor times as long, and it has hogFactor times the worker time per weight.
	hogFactor = 4
	// It needs at least hogSeconds of recent worker time and hogShare of the queue's, which also bounds the comparisons.
	hogSeconds = 2
	hogShare   = 0.05
	// shareSlack is the part of its fair share that a tenant still counts as getting: equal tenants swing around theirs.
	shareSlack = 0.9
	// assumedSeconds stands in for the job length of a tenant that has not been given a worker.
	assumedSeconds = 1
)

// recentUsage holds the leader's decaying counters for one tenant or several. They need no earlier reading, and are the same at every agent.
type recentUsage struct {
	held, ran              float64 // seconds: of all slots, and of the attempts that ended
	started, ended, failed float64 // without snoozes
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

// jobSeconds is the worker time per start. Unlike the running time, it includes jobs that hang.
func (r recentUsage) jobSeconds() float64 {
	if r.started < minRecentCount {
		return max(r.held, assumedSeconds)
	}
	return r.held / r.started
}

// work describes the attempts of a part of all tenants, over a window in seconds.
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
		w.FailureRate = min(t.recent.failed/t.recent.ended, 1) // a timeout counts before its slot is free
		w.RunSeconds = t.recent.ran / t.recent.ended
	}
	return w
}

// unsnoozed is how many deliveries were not snoozed.
func (g deliveryStats) unsnoozed() uint64 { return g.deliveries - min(g.snoozed, g.deliveries) }

// snoozedRecently reports whether a job of the tenant was snoozed lately.
func (t tenant) snoozedRecently() bool {
	return t.snoozed > 0 || t.Usage != nil && t.Usage.RecentSnoozed >= minRecentCount
}

// belowShare reports whether a tenant gets clearly less than its fair share of what the queue shares. While nobody is served, that is
// unknown, unless the reason is that the jobs are snoozed.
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

// noisyByTime returns the tenants whose long jobs hold more than their fair share of the workers while another tenant waits. Using
// workers that nobody else wants is not noisy. hidden sums up the tenants that are not in all.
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

func (t tenant) crowdsOut(other tenant) bool {
	return other.waiting > 0 && !other.Paused &&
		t.recent.jobSeconds() > hogFactor*other.recent.jobSeconds() &&
		t.recent.held/t.weight > hogFactor*other.recent.held/other.weight
}
