package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// Window is the length of the sliding window over which rates, shares and waiting times are computed.
	Window = 5 * time.Second
	// NoisyFrom is the smallest backlog with which a tenant can count as noisy. It keeps a tenant with two jobs from
	// being noisy among tenants with one.
	NoisyFrom = 10
	// leastTimeShare is the smallest share of worker time that a chart can show.
	leastTimeShare = 0.005
)

// trend holds a sliding window of a queue's deliveries by tenant, and tracks which tenants are noisy. The zero value is
// an empty trend.
type trend struct {
	periods []*period                     // oldest first; the first one only marks the start of the window
	noisy   map[string]time.Time          // when each tenant was last noisy, up to a window ago
	since   map[string]time.Time          // when each of those tenants became noisy
	rows    map[string]api.TenantOverview // for every tenant known at the last refresh, listed or not
	flagged tally                         // the noisy and outsized tenants at the last refresh
}

// tally sums the backlog, the weight and the deliveries within the window, for one tenant or a group of tenants.
type tally struct {
	deliveryStats
	tenants int
	waiting uint64
	weight  float64
	recent  recentUsage
}

func (t *tally) add(o tally) {
	t.deliveryStats.add(o.deliveryStats)
	t.recent = t.recent.plus(o.recent)
	t.tenants, t.waiting, t.weight = t.tenants+o.tenants, t.waiting+o.waiting, t.weight+o.weight
}

// overview converts the tally of a group of tenants into rates and shares. all is the tally of the whole queue, and
// window is the window's length in seconds.
func (t tally) overview(all tally, window float64) api.TenantsOverview {
	return api.TenantsOverview{
		Tenants: t.tenants, Waiting: t.waiting, Deliveries: t.deliveries, PerSecond: ratio(float64(t.deliveries), window),
		Share: ratio(float64(t.unsnoozed()), float64(all.unsnoozed())), Fair: ratio(t.weight, all.weight),
		WaitedSeconds: ratio(t.waited.Seconds(), float64(t.deliveries)), LongestSeconds: t.longest.Seconds(), OldestAgeSeconds: -1,
		Work: t.work(all, window),
	}
}

// sincePublish returns a copy of the tally in which each job's waiting time is measured from its publish. The times
// then include earlier attempts and retry backoffs, so they show the whole delay that the tenant sees.
func (t tally) sincePublish() tally {
	t.waited, t.longest = t.aged, t.oldest
	return t
}

// tenant combines the leader's statistics for an active tenant with its tally for the window.
type tenant struct {
	api.KeyStat
	tally
}

func (t tenant) isPaused() bool { return t.Paused }

// row returns the tenant's row for the overview. all is the tally of the whole queue, and window is the window's length
// in seconds.
func (t tenant) row(all tally, window float64) api.TenantOverview {
	c := t.sincePublish().overview(all, window)
	return api.TenantOverview{
		Key: t.Key, Paused: t.Paused, Plan: t.Plan, Waiting: c.Waiting, InFlight: t.InFlight, Retrying: t.Retrying, Weight: cmp.Or(t.weight, t.Weight),
		PerSecond: c.PerSecond, Share: c.Share, Fair: c.Fair, Work: c.Work, CostLeft: t.CostLeft, PausedJobs: t.PausedJobs,
		WaitedSeconds: c.WaitedSeconds, LongestSeconds: c.LongestSeconds, OldestAgeSeconds: -1,
	}
}

// slide adds the period p to the sliding window of delivery statistics, and drops the periods that have left the
// window. It returns the window's actual length in seconds, and the sum of its periods. If the previous period is very
// old, it first resets the trend.
func (t *trend) slide(p *period) (window float64, sum *period) {
	if n := len(t.periods); n > 0 && p.at.Sub(t.periods[n-1].at) > 4*Window {
		*t = trend{}
	}
	t.periods = append(t.periods, p)
	for len(t.periods) > 2 && p.at.Sub(t.periods[1].at) >= Window {
		t.periods = slices.Delete(t.periods, 0, 1)
	}
	sum = newPeriod()
	for _, p := range t.periods[1:] {
		sum.add(p)
	}
	return p.at.Sub(t.periods[0].at).Seconds(), sum
}

// add updates the trend with the queue's current status and with p, the deliveries since the last call. It then fills
// in the rates and the tenants of the overview q. The rows argument limits how many tenants are listed.
//
// It returns the keys of the tenants that have an unusually large backlog or monopolize the workers. This includes the
// outsized and the paused ones; see trend.classify.
func (t *trend) add(q *api.QueueOverview, status *api.QueueStatus, p *period, rows int) (isNoisy map[string]bool) {
	window, sum := t.slide(p)
	all := activeTenants(status, sum.tenants)
	// hidden sums the tenants that the leader did not list and that have no counted deliveries. Each is assumed to have
	// weight 1.
	hidden := tally{deliveryStats: sum.others, tenants: max(status.KeysTotal-len(all), 0), waiting: status.Waiting, recent: recentOf(status.Usage)}
	hidden.weight = float64(hidden.tenants)
	for _, one := range all {
		hidden.waiting -= min(one.waiting, hidden.waiting)
		hidden.recent = hidden.recent.minus(one.recent)
	}
	competing, backlog := all, status
	if len(status.Controls.PausedKinds) > 0 {
		backlog = onlyRunnable(status)
		competing = activeTenants(backlog, sum.tenants)
	}
	t.markNoisy(competing, backlog, hidden, p.at)
	if rest := slices.DeleteFunc(slices.Clone(competing), tenant.isPaused); len(rest) < len(competing) {
		t.markNoisy(rest, withoutPaused(backlog), hidden, p.at) // a paused backlog must not hide another flood
	}
	hogs := noisyByTime(competing, hidden)
	for _, key := range hogs {
		t.noisy[key] = p.at
	}
	isNoisy = map[string]bool{}
	since := make(map[string]time.Time, len(t.noisy))
	for key := range t.noisy {
		isNoisy[key], since[key] = true, cmp.Or(t.since[key], p.at)
	}
	t.since = since

	total := hidden
	for _, one := range all {
		total.add(one.tally)
	}
	outsized := func(one tenant) bool {
		large := isNoisy[one.Key] && !slices.Contains(hogs, one.Key) && one.waiting >= NoisyFrom
		judged := p.at.Sub(since[one.Key]) >= Window || one.snoozedRecently() // a new flood has had no time to reach its share
		return large && judged && one.belowShare(total, q.ShareBy)
	}
	quiet, noisy := t.classify(all, hidden, outsized)
	shown, rest := pickRows(all, rows, hogs)
	rest.add(hidden)

	of := func(t tally) api.TenantsOverview { return t.overview(total, window) }
	everybody := of(total)
	q.WindowSeconds, q.Deliveries, q.DeliveredPerSecond, q.TenantsActive = window, everybody.Deliveries, everybody.PerSecond, everybody.Tenants
	q.Quiet, q.Noisy, q.Rest = of(quiet), of(noisy), of(rest.sincePublish())
	q.Work = everybody.Work
	t.rows = make(map[string]api.TenantOverview, len(all))
	for _, k := range status.Busiest { // an idle tenant still has a failure rate and a running time
		t.rows[k.Key] = tenant{k, tally{recent: recentOf(k.Usage)}}.row(total, window)
	}
	for _, one := range all {
		row := one.row(total, window)
		row.Outsized = outsized(one) && !one.Paused
		row.Noisy = isNoisy[one.Key] && !row.Outsized && !one.Paused
		t.rows[one.Key] = row
	}
	for _, one := range shown {
		q.Tenants = append(q.Tenants, t.rows[one.Key])
	}
	q.UnlistedTimeShares = t.unlistedTimeShares(status.Busiest, q.Tenants, rows)
	for _, l := range status.LevelStats {
		q.LevelStats = append(q.LevelStats, api.LevelOverview{LevelStat: l, DeliveredPerSecond: ratio(float64(sum.levels[l.Priority]), window)})
	}
	return isNoisy
}

// unlistedTimeShares returns the shares of worker time of the busiest tenants that are not listed, up to the given
// number of tenants.
func (t *trend) unlistedTimeShares(busiest []api.KeyStat, listed []api.TenantOverview, most int) map[string]float64 {
	shares := map[string]float64{}
	for _, k := range busiest {
		isListed := slices.ContainsFunc(listed, func(row api.TenantOverview) bool { return row.Key == k.Key })
		if share := t.rows[k.Key].Work.TimeShare; !isListed && share >= leastTimeShare && len(shares) < most {
			shares[k.Key] = share
		}
	}
	return shares
}

// classify sums the tenants in two groups. Noisy tenants have an unusually large backlog or monopolize the workers, and
// the others are quiet.
//
// An outsized tenant has a large backlog, but gets less than its fair share. It is in neither group, because it takes
// nothing from other tenants, and its jobs wait only behind its own backlog. The same goes for a paused tenant.
func (t *trend) classify(all []tenant, hidden tally, outsized func(tenant) bool) (quiet, noisy tally) {
	quiet, t.flagged = hidden, tally{} // hidden tenants are quiet: the largest backlogs are always listed
	for _, one := range all {
		_, marked := t.noisy[one.Key]
		if marked {
			t.flagged.add(one.tally)
		}
		switch {
		case one.Paused:
		case !marked:
			quiet.add(one.tally)
		case !outsized(one):
			noisy.add(one.tally)
		}
	}
	return quiet, noisy
}

// activeTenants returns the tenants that have jobs or recent deliveries. They are sorted by backlog and then by
// deliveries, the largest first.
func activeTenants(status *api.QueueStatus, delivered map[string]deliveryStats) (all []tenant) {
	seen := make(map[string]bool, len(status.Keys))
	add := func(k api.KeyStat) {
		if g := delivered[k.Key]; !seen[k.Key] {
			seen[k.Key] = true
			all = append(all, tenant{k, tally{g, 1, k.Waiting, cmp.Or(g.weight, k.Weight, 1), recentOf(k.Usage)}})
		}
	}
	for _, k := range status.Keys {
		add(k)
	}
	for _, k := range status.Busiest {
		if _, served := delivered[k.Key]; served || k.Waiting+k.InFlight+k.Retrying > 0 {
			add(k)
		}
	}
	for key := range delivered { // sorted below
		add(api.KeyStat{Key: key})
	}
	slices.SortFunc(all, func(a, b tenant) int {
		return cmp.Or(cmp.Compare(b.waiting, a.waiting), cmp.Compare(b.deliveries, a.deliveries), cmp.Compare(a.Key, b.Key))
	})
	return all
}

// markNoisy marks the tenants with an unusually large backlog as noisy. The backlog must have at least NoisyFrom jobs.
// It must also be 25% above the mean of the tenants that have jobs, or more than twice the median of the active
// tenants. The median is needed because one huge backlog raises the mean so far that other large backlogs would look
// normal.
func (t *trend) markNoisy(all []tenant, status *api.QueueStatus, hidden tally, now time.Time) {
	maps.DeleteFunc(t.noisy, func(_ string, last time.Time) bool { return last.Before(t.periods[0].at) }) // its backlog has left the window
	if t.noisy == nil {
		t.noisy = map[string]time.Time{}
	}
	active := len(all) + hidden.tenants
	if active < 2 {
		return // a single tenant cannot disturb others
	}
	var median uint64
	switch middle := active / 2; {
	case middle < len(status.Keys):
		median = all[middle].waiting
	case middle < status.KeysTotal:
		median = hidden.waiting / uint64(status.KeysTotal-len(status.Keys))
	}
	for _, one := range all {
		if one.waiting >= NoisyFrom && (float64(one.waiting)*float64(status.KeysTotal) > 1.25*float64(status.Waiting) || one.waiting > 2*median) {
			t.noisy[one.Key] = now
		}
	}
}

// pickRows chooses which tenants an overview lists, up to the given number of rows. It also returns the sum of the
// tenants that it leaves out.
//
// Half of the rows go to the largest backlogs. The other half go first to the tenants that monopolize workers (the hogs
// argument), and then to those with the most deliveries. This way, many backlogged tenants cannot hide a busy tenant
// that has no backlog.
func pickRows(all []tenant, rows int, hogs []string) (shown []tenant, rest tally) {
	if len(all) <= rows {
		return all, rest
	}
	half := (rows + 1) / 2
	others := slices.Clone(all[half:])
	hogged := func(t tenant) float64 {
		if slices.Contains(hogs, t.Key) {
			return t.recent.held
		}
		return 0
	}
	slices.SortStableFunc(others, func(a, b tenant) int {
		return cmp.Or(cmp.Compare(hogged(b), hogged(a)), cmp.Compare(b.deliveries, a.deliveries))
	})
	for _, one := range others[rows-half:] {
		rest.add(one.tally)
	}
	return append(slices.Clone(all[:half]), others[:rows-half]...), rest
}

// ratio returns a/b, or 0 if b is 0.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}
