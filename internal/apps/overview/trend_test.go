package overview

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

var start = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// view returns the overview of what waits of the keys at a time, and of what was delivered since the time before.
func (t *trend) view(after time.Duration, rows int, keys []api.KeyStat, delivered map[string]deliveryStats) api.QueueOverview {
	return t.viewStatus(after, rows, queueOf("orders", keys...), &period{tenants: delivered})
}

func (t *trend) viewStatus(after time.Duration, rows int, status *api.QueueStatus, p *period) (q api.QueueOverview) {
	p.at = start.Add(after)
	t.add(&q, status, p, rows)
	return q
}

func waitingTenant(key string, n uint64) api.KeyStat {
	return api.KeyStat{Key: key, Waiting: n, Weight: 1}
}

func deliveredStats(n uint64, each time.Duration) deliveryStats {
	return deliveryStats{deliveries: n, waited: time.Duration(n) * each, longest: each, weight: 1}
}

func near(t *testing.T, what string, have, want float64) {
	t.Helper()
	if math.Abs(have-want) > 1e-9 {
		t.Errorf("%s: %v, want %v", what, have, want)
	}
}

// A noisy neighbour: one tenant floods, three trickle. Equal weights.
func TestNoisyNeighbour(t *testing.T) {
	var q trend
	keys := []api.KeyStat{waitingTenant("flood", 10_000), waitingTenant("a", 2), waitingTenant("b", 1)}
	delivered := map[string]deliveryStats{"flood": deliveredStats(85, time.Second), "a": deliveredStats(5, 10*time.Millisecond), "b": deliveredStats(5, 20*time.Millisecond), "c": deliveredStats(5, 40*time.Millisecond)}
	if v := q.view(0, 10, keys, delivered); v.WindowSeconds != 0 || v.DeliveredPerSecond != 0 || v.Deliveries != 0 || !v.Tenants[0].Noisy {
		t.Errorf("the first one says %+v: what was delivered was in an unknown time", v)
	}
	v := q.view(time.Second, 10, keys, delivered)
	near(t, "rate", v.DeliveredPerSecond, 100)
	near(t, "share", v.Tenants[0].Share, 0.85)
	near(t, "fair share", v.Tenants[0].Fair, 0.25)
	near(t, "longest wait of the quiet", v.Quiet.LongestSeconds, 0.04)
	near(t, "longest wait of the noisy", v.Noisy.LongestSeconds, 1)
	near(t, "mean wait of the quiet", v.Quiet.WaitedSeconds, 0.07/3)
	if v.Noisy.Tenants != 1 || v.Quiet.Tenants != 3 || v.TenantsActive != 4 {
		t.Errorf("%d noisy, %d quiet, %d active", v.Noisy.Tenants, v.Quiet.Tenants, v.TenantsActive)
	}
	if got := names(v.Tenants); got != "[flood a b c]" {
		t.Errorf("order %s", got)
	}
}

func names(list []api.TenantOverview) string {
	var keys []string
	for _, t := range list {
		keys = append(keys, t.Key)
	}
	return fmt.Sprint(keys)
}

func TestWeights(t *testing.T) {
	var q trend
	keys := []api.KeyStat{{Key: "acme", Waiting: 10, Weight: 3}, waitingTenant("zeta", 10)}
	q.view(0, 5, keys, nil)
	v := q.view(time.Second, 5, keys, map[string]deliveryStats{"acme": {deliveries: 30, weight: 3}, "zeta": {deliveries: 10, weight: 1}})
	near(t, "share of weight 3", v.Tenants[0].Share, 0.75)
	near(t, "fair share of weight 3", v.Tenants[0].Fair, 0.75)
	// What it was charged with counts more than what the list says: the weight was in the messages' own headers.
	v = q.view(2*time.Second, 5, keys, map[string]deliveryStats{"zeta": {deliveries: 1, weight: 9}})
	near(t, "fair share after", v.Tenants[0].Fair, 0.25)
}

// Rates are of the last seconds: what was long ago is forgotten, and a gap begins anew.
func TestWindow(t *testing.T) {
	var q trend
	add := func(seconds int, n uint64) api.QueueOverview {
		delivered := map[string]deliveryStats{}
		if n > 0 {
			delivered["a"] = deliveredStats(n, 0)
		}
		return q.view(time.Duration(seconds)*time.Second, 5, nil, delivered)
	}
	add(0, 7)
	for s := 1; s <= 30; s++ {
		v := add(s, 10)
		near(t, fmt.Sprintf("rate after %d s", s), v.DeliveredPerSecond, 10)
		if v.WindowSeconds > Window.Seconds() || len(q.periods) > 7 {
			t.Fatalf("the window has grown to %v s, %d pages", v.WindowSeconds, len(q.periods))
		}
	}
	for s := 31; s <= 36; s++ {
		add(s, 0)
	}
	if v := add(37, 0); v.DeliveredPerSecond != 0 || v.TenantsActive != 0 {
		t.Errorf("a tenant is active long after its last delivery: %+v", v)
	}
	if v := add(3600, 1000); v.WindowSeconds != 0 || v.DeliveredPerSecond != 0 {
		t.Errorf("after a gap: %+v", v)
	}
}

// Whatever is cut, shares add up, and everybody is counted once.
func TestNothingIsLostByTheBounds(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		var q trend
		tenants, cut, rows := r.IntN(60), r.IntN(40), r.IntN(20)
		for step := range 3 {
			p, keys := newPeriod(), []api.KeyStat(nil)
			for i := range tenants {
				keys = append(keys, waitingTenant(fmt.Sprint("k", i), uint64(r.IntN(50))+1))
				if r.IntN(2) == 0 {
					p.tenants[keys[i].Key] = deliveredStats(uint64(r.IntN(9))+1, 0)
				}
			}
			if r.IntN(3) == 0 {
				p.others = deliveredStats(5, time.Second)
			}
			slices.SortFunc(keys, func(a, b api.KeyStat) int { return cmp.Compare(b.Waiting, a.Waiting) })
			status := queueOf("orders", keys...)
			status.Keys = keys[:min(cut, len(keys))]
			v := q.viewStatus(time.Duration(step)*time.Second, rows, status, p)
			checkSums(t, round, status.Waiting, &v, rows)
		}
	}
}

func checkSums(t *testing.T, round int, waiting uint64, v *api.QueueOverview, rows int) {
	t.Helper()
	sum, seen := v.Rest, map[string]bool{}
	for _, row := range v.Tenants {
		sum.Tenants, sum.Waiting, sum.Share, sum.Fair, sum.PerSecond = sum.Tenants+1, sum.Waiting+row.Waiting, sum.Share+row.Share, sum.Fair+row.Fair, sum.PerSecond+row.PerSecond
		seen[row.Key] = true
	}
	if len(v.Tenants) > rows || len(seen) < len(v.Tenants) {
		t.Fatalf("round %d: %d rows of %d tenants, at most %d were asked for", round, len(v.Tenants), len(seen), rows)
	}
	if sum.Tenants != v.TenantsActive || v.Quiet.Tenants+v.Noisy.Tenants != v.TenantsActive {
		t.Fatalf("round %d: %d tenants in rows and rest, %d quiet, %d noisy, %d in all", round, sum.Tenants, v.Quiet.Tenants, v.Noisy.Tenants, v.TenantsActive)
	}
	if sum.Waiting != waiting || v.Quiet.Waiting+v.Noisy.Waiting != waiting {
		t.Fatalf("round %d: %d of %d waiting", round, sum.Waiting, waiting)
	}
	near(t, fmt.Sprintf("round %d: all rates", round), sum.PerSecond, v.DeliveredPerSecond)
	if v.Deliveries > 0 {
		near(t, fmt.Sprintf("round %d: all shares", round), sum.Share, 1)
	}
	if v.TenantsActive > 0 {
		near(t, fmt.Sprintf("round %d: all fair shares", round), sum.Fair, 1)
	}
}

// A crowd with backlogs does not hide who gets along without one.
func TestRowsForBoth(t *testing.T) {
	var q trend
	var keys []api.KeyStat
	for i := range 100 {
		keys = append(keys, waitingTenant(fmt.Sprintf("crowd%02d", i), 100))
	}
	q.view(0, 4, keys, nil)
	v := q.view(time.Second, 4, keys, map[string]deliveryStats{"brisk": deliveredStats(50, 0), "crowd07": deliveredStats(2, 0)})
	if got := names(v.Tenants); got != "[crowd07 crowd00 brisk crowd01]" || v.Rest.Tenants != 97 {
		t.Errorf("rows %s, and %d in the rest", got, v.Rest.Tenants)
	}
}

// Who has worked off a backlog got what had waited for it: that is no wait of a quiet tenant.
func TestNoisyForAWindowMore(t *testing.T) {
	var q trend
	look := func(seconds int, waiting uint64) api.QueueOverview {
		return q.view(time.Duration(seconds)*time.Second, 5, []api.KeyStat{waitingTenant("flood", waiting), waitingTenant("a", 1)}, map[string]deliveryStats{"flood": deliveredStats(10, time.Minute), "a": deliveredStats(1, time.Millisecond)})
	}
	look(0, 100)
	look(1, 0)
	if v := look(2, 0); v.Noisy.Tenants != 1 || v.Quiet.LongestSeconds != 0.001 {
		t.Errorf("just after: %d noisy, quiet ones waited %v s", v.Noisy.Tenants, v.Quiet.LongestSeconds)
	}
	look(4, 0)
	late := q.view(5500*time.Millisecond, 5, nil, nil) // the window still reaches back to the backlog
	near(t, "longest wait of the quiet", late.Quiet.LongestSeconds, 0.001)
	if v := look(7, 0); v.Noisy.Tenants != 0 {
		t.Error("noisy for ever")
	}
}

// Who is noisy: also beside somebody louder, for which those count who keep up and have nothing waiting.
func TestWhoIsNoisy(t *testing.T) {
	for name, c := range map[string]struct {
		waiting []uint64
		keepUp  int
		noisy   int
	}{
		"a lone tenant has nobody to disturb": {[]uint64{5000}, 0, 0},
		"one among the brisk":                 {[]uint64{50}, 3, 1},
		"equal ones":                          {[]uint64{50, 50, 50}, 0, 0},
		"nearly equal ones":                   {[]uint64{55, 50, 49}, 0, 0},
		"a trifle":                            {[]uint64{9, 1, 1}, 0, 0},
		"ten are enough":                      {[]uint64{10, 1}, 0, 1},
		"one among many":                      {[]uint64{1000, 1, 1, 1, 1, 1}, 0, 1},
		"two of four":                         {[]uint64{1000, 1000, 3, 1}, 0, 2},
		"more noisy than not":                 {[]uint64{900, 900, 900, 1}, 0, 3},
		"not only the loudest":                {[]uint64{10000, 500}, 4, 2},
		"a middle that waits":                 {[]uint64{10000, 500, 400}, 2, 1},
		"none":                                {nil, 5, 0},
	} {
		var keys []api.KeyStat
		for i, n := range c.waiting {
			keys = append(keys, waitingTenant(fmt.Sprint(i), n))
		}
		brisk := map[string]deliveryStats{}
		for i := range c.keepUp {
			brisk[fmt.Sprint("k", i)] = deliveryStats{deliveries: 1}
		}
		var q trend
		q.view(0, 20, nil, nil)
		if v := q.view(time.Second, 20, keys, brisk); v.Noisy.Tenants != c.noisy || c.noisy > 0 && !v.Tenants[0].Noisy {
			t.Errorf("%s: %d are noisy, want the first %d", name, v.Noisy.Tenants, c.noisy)
		}
	}
}
