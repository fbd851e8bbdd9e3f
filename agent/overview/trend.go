package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// Window is the time over which rates, shares and waits are taken.
	Window = 5 * time.Second
	// NoisyFrom is how many messages have to wait for a tenant to be noisy: one with two among others with one is not.
	NoisyFrom = 10
)

// trend remembers what a queue's tenants got lately, and which of them were noisy. The zero value remembers nothing.
type trend struct {
	periods []*period                     // the oldest first; what is in the first one was delivered before the window
	noisy   map[string]time.Time          // when each tenant was noisy last, up to a window ago
	since   map[string]time.Time          // when each of those became noisy
	rows    map[string]api.TenantOverview // of all tenants that the last look knew of, listed or not
	flagged tally                         // the noisy and the outsized, at the last look
}

// tally is what one tenant, or several together, have waiting and got within the window.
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

// overview describes a part of all tenants, over a window in seconds.
func (t tally) overview(all tally, window float64) api.TenantsOverview {
	return api.TenantsOverview{
		Tenants: t.tenants, Waiting: t.waiting, Deliveries: t.deliveries, PerSecond: ratio(float64(t.deliveries), window),
		Share: ratio(float64(t.unsnoozed()), float64(all.unsnoozed())), Fair: ratio(t.weight, all.weight),
		WaitedSeconds: ratio(t.waited.Seconds(), float64(t.waits)), LongestSeconds: t.longest.Seconds(), OldestAgeSeconds: -1,
		Work: t.work(all, window),
	}
}

// sincePublish returns the tally with waits that include earlier attempts and backoffs, which is how a tenant experiences them.
func (t tally) sincePublish() tally {
	t.waits, t.waited, t.longest = t.deliveries, t.aged, t.oldest
	return t
}

// tenant is one that is active.
type tenant struct {
	api.KeyStat
	tally
}

// row describes the tenant as a part of all, over a window in seconds.
func (t tenant) row(all tally, window float64) api.TenantOverview {
	c := t.sincePublish().overview(all, window)
	return api.TenantOverview{
		Key: t.Key, Paused: t.Paused, Plan: t.Plan, Waiting: c.Waiting, InFlight: t.InFlight, Retrying: t.Retrying, Weight: cmp.Or(t.weight, t.Weight),
		PerSecond: c.PerSecond, Share: c.Share, Fair: c.Fair, Work: c.Work, CostLeft: t.CostLeft,
		WaitedSeconds: c.WaitedSeconds, LongestSeconds: c.LongestSeconds, OldestAgeSeconds: -1,
	}
}

// slide adds a page, and returns the length of the window in seconds and the sum of its pages.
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

// add takes what a queue holds now, and what was delivered since the last time. It completes the overview of the queue, with at most rows
// tenants, and returns the keys of those that are noisy or outsized.
func (t *trend) add(q *api.QueueOverview, status *api.QueueStatus, p *period, rows int) (isNoisy map[string]bool) {
	window, sum := t.slide(p)
	all := activeTenants(status, sum.tenants)
	// Tenants without a line in held that got nothing here. Each is taken for one of weight 1.
	hidden := tally{deliveryStats: sum.others, tenants: max(status.KeysTotal-len(all), 0), waiting: status.Waiting, recent: recentOf(status.Usage)}
	hidden.weight = float64(hidden.tenants)
	for _, one := range all {
		hidden.waiting -= min(one.waiting, hidden.waiting)
		hidden.recent = hidden.recent.minus(one.recent)
	}
	t.markNoisy(all, status, hidden, p.at)
	hogs := noisyByTime(all, hidden)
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
	outsized := func(one tenant) bool { // an older leader has no counters, and this agent's deliveries say nothing of shares
		large := isNoisy[one.Key] && status.Usage != nil && !slices.Contains(hogs, one.Key) && one.waiting >= NoisyFrom
		judged := p.at.Sub(since[one.Key]) >= Window || one.snoozedRecently() // a flood that has just begun had no time to get its share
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
		row.Outsized = outsized(one)
		row.Noisy = isNoisy[one.Key] && !row.Outsized
		t.rows[one.Key] = row
	}
	for _, one := range shown {
		q.Tenants = append(q.Tenants, t.rows[one.Key])
	}
	for _, l := range status.LevelStats {
		q.LevelStats = append(q.LevelStats, api.LevelOverview{LevelStat: l, DeliveredPerSecond: ratio(float64(sum.levels[l.Priority]), window)})
	}
	return isNoisy
}

// classify sums up the quiet and the noisy. An outsized tenant is neither: it takes nothing from others, and waits behind its own backlog.
func (t *trend) classify(all []tenant, hidden tally, outsized func(tenant) bool) (quiet, noisy tally) {
	quiet, t.flagged = hidden, tally{} // those with the most waiting are not hidden
	for _, one := range all {
		if _, marked := t.noisy[one.Key]; !marked {
			quiet.add(one.tally)
			continue
		}
		t.flagged.add(one.tally)
		if !outsized(one) {
			noisy.add(one.tally)
		}
	}
	return quiet, noisy
}

// activeTenants returns those that have messages, or got some, by what waits and then by what they got.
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

// markNoisy notes which tenants are noisy now: those with a quarter more waiting than the mean of all that have messages, or more than twice the
// median of all that are active. The mean alone would call a tenant quiet as soon as another one is far noisier.
func (t *trend) markNoisy(all []tenant, status *api.QueueStatus, hidden tally, now time.Time) {
	maps.DeleteFunc(t.noisy, func(_ string, last time.Time) bool { return last.Before(t.periods[0].at) }) // the window has passed its backlog
	if t.noisy == nil {
		t.noisy = map[string]time.Time{}
	}
	active := len(all) + hidden.tenants
	if active < 2 {
		return // a lone tenant has nobody to disturb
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

// pickRows chooses the tenants that get a row: half of them are those with the most waiting, and the others those that hog the workers
// or got the most, so that a crowd with backlogs does not hide who works along without one.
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

// ratio is a/b, and 0 when b is.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}
