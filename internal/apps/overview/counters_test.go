package overview

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// queueWithUsage returns a queue whose leader has counted the usage of these tenants.
func queueWithUsage(since time.Time, keys ...api.KeyStat) *api.QueueStatus {
	q := queueOf("orders", keys...)
	u := &api.Usage{Since: since}
	for _, k := range keys {
		k.Usage.Since = since
		u.Started += k.Usage.Started
		u.AgeSeconds += k.Usage.AgeSeconds
		u.RecentSeconds += k.Usage.RecentSeconds
		u.RecentStarts += k.Usage.RecentStarts
	}
	q.Usage, q.LevelStats[0].Usage, q.Busiest = u, u, keys
	return q
}

// An agent that delivers nothing shows the whole queue, through a change of leader.
func TestFiguresComeFromTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeAgent{}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		read := func(since time.Time, started uint64) api.QueueOverview {
			u := &api.Usage{Started: started, AgeSeconds: 120 * float64(started), PeakAgeSeconds: 130, RecentEnded: 8, RecentFailed: 2, RecentRunSeconds: 4}
			f.queues = []*api.QueueStatus{queueWithUsage(since, api.KeyStat{Key: "retries", Retrying: 3, Usage: u})}
			return freshOverview(t, w).Queues[0]
		}
		first := time.Now()
		read(first, 5000)
		for _, q := range []api.QueueOverview{read(first, 5010), read(first.Add(2*time.Second), 10)} {
			row := q.Tenants[0]
			near(t, "rate of the queue", q.DeliveredPerSecond, 10)
			near(t, "rate of the level", q.LevelStats[0].DeliveredPerSecond, 10)
			near(t, "rate of the tenant", row.PerSecond, 10)
			near(t, "its wait, with backoffs", row.WaitedSeconds, 120)
			near(t, "its longest", row.LongestSeconds, 130)
			near(t, "the wait for a worker", q.Quiet.WaitedSeconds, 0)
			near(t, "failure rate", row.Work.FailureRate, 0.25)
			near(t, "running time", row.Work.RunSeconds, 0.5)
		}
	})
}

func TestATenantThatEntersTheListBringsNoOldDeliveries(t *testing.T) {
	var c counters
	unnamed := queueWithUsage(start, api.KeyStat{Key: "a", Usage: &api.Usage{Started: 900}})
	unnamed.Keys, unnamed.Busiest = nil, nil
	c.advance(unnamed, start.Add(time.Hour))
	p := c.advance(queueWithUsage(start, api.KeyStat{Key: "a", Usage: &api.Usage{Started: 903}}), start.Add(time.Hour+time.Second))
	if len(p.tenants) != 0 || p.others.deliveries != 3 {
		t.Errorf("%+v", p)
	}
}

func TestNoisyByWorkerTime(t *testing.T) {
	uses := func(key string, waiting uint64, weight, seconds, starts float64) api.KeyStat {
		return api.KeyStat{Key: key, Waiting: waiting, InFlight: 1, Weight: weight, Usage: &api.Usage{RecentSeconds: seconds, RecentStarts: starts}}
	}
	slow, quick := uses("slow", 5, 1, 100, 100), uses("quick", 5, 1, 1, 100)
	for name, c := range map[string]struct {
		keys []api.KeyStat
		want string
	}{
		"equal turns, unequal jobs": {[]api.KeyStat{slow, quick}, "map[slow:true]"},
		"two of three":              {[]api.KeyStat{slow, uses("too", 5, 1, 90, 100), quick}, "map[slow:true too:true]"},
		"hung jobs hold every slot": {[]api.KeyStat{uses("new", 5, 1, 0, 0), uses("hung", 0, 1, 200, 4)}, "map[hung:true]"},
		"equal time":                {[]api.KeyStat{slow, uses("quick", 5, 1, 95, 9500)}, "map[]"},
		"nobody else waits":         {[]api.KeyStat{slow, uses("quick", 0, 1, 1, 100)}, "map[]"},
		"its weight allows it":      {[]api.KeyStat{uses("slow", 5, 100, 100, 100), quick}, "map[]"},
		"a newcomer":                {[]api.KeyStat{slow, uses("new", 5, 1, 0, 0)}, "map[]"},
	} {
		var q trend
		if got := fmt.Sprint(q.add(&api.QueueOverview{}, queueWithUsage(start, c.keys...), newPeriod(), MostRows)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	crowd := []api.KeyStat{slow}
	for i := range 50 {
		crowd = append(crowd, uses(fmt.Sprint(i), 8, 1, 1, 100))
	}
	if v := new(trend).viewStatus(0, LeastRows, queueWithUsage(start, crowd...), newPeriod()); names(v.Tenants) != "[0 1 slow]" {
		t.Errorf("the noisy tenant has no row: %s", names(v.Tenants))
	}
}

func TestSnoozesAreNoWork(t *testing.T) {
	for name, c := range map[string]struct {
		done, snoozed uint64
		noisy         bool
	}{
		"most of its turns are snoozed": {done: 2, snoozed: 98},
		"its flood has just begun":      {done: 2, noisy: true},
		"it has its fair share":         {done: 20, snoozed: 80, noisy: true},
	} {
		var q trend
		var read counters
		var v api.QueueOverview
		for second := range uint64(2) {
			uses := func(key string, waiting, done, snoozed uint64) api.KeyStat {
				u := &api.Usage{Since: start, Started: second * (done + snoozed), Acked: second * done, Snoozed: second * snoozed, Cost: second * done * 10}
				return api.KeyStat{Key: key, Waiting: waiting, Weight: 1, CostLeft: new(int64(-5)), Usage: u}
			}
			status := queueWithUsage(start, uses("big", 1000, c.done, c.snoozed), uses("small", 2, 20, 0))
			after := time.Duration(second) * time.Second
			v = q.viewStatus(after, MostRows, status, read.advance(status, start.Add(after)))
		}
		big := v.Tenants[0]
		if big.Noisy != c.noisy || big.Outsized == c.noisy || (v.Noisy.Tenants == 1) != c.noisy || v.Quiet.Tenants != 1 || v.TenantsActive != 2 || *big.CostLeft != -5 {
			t.Errorf("%s: %+v, with %d noisy and %d quiet", name, big, v.Noisy.Tenants, v.Quiet.Tenants)
		}
		near(t, name+": share", big.Share, float64(c.done)/float64(c.done+20))
		near(t, name+": done", big.Work.DonePerSecond, float64(c.done))
		near(t, name+": snoozed", v.Work.SnoozedPerSecond, float64(c.snoozed))
		near(t, name+": cost", v.Work.CostPerSecond, float64(10*c.done+200))
	}
}

func TestABacklogBelowItsShareIsNoisyForOneWindow(t *testing.T) {
	var q trend
	for _, after := range []time.Duration{0, Window - time.Second, Window} {
		served := &period{tenants: map[string]deliveryStats{"big": deliveredStats(1, 0), "small": deliveredStats(20, 0)}}
		v := q.viewStatus(after, MostRows, queueWithUsage(start, api.KeyStat{Key: "big", Waiting: 1000, Usage: &api.Usage{}}, api.KeyStat{Key: "small", Usage: &api.Usage{}}), served)
		if got := v.Tenants[0].Noisy; got != (after < Window) {
			t.Errorf("after %v: noisy is %v", after, got)
		}
	}
}

// slowAges needs a second for each age.
type slowAges struct{ *fakeAgent }

func (slowAges) Oldest(ctx context.Context, _, _ string) (float64, error) {
	time.Sleep(time.Second)
	return 1, ctx.Err()
}

func TestSlowAgesDoNotFailTheLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := queueOf("orders", waitingTenant("a", 1), waitingTenant("b", 1), waitingTenant("c", 1), waitingTenant("d", 1))
		w := NewWatcher(slowAges{&fakeAgent{queues: []*api.QueueStatus{orders}}}, &Ledger{})
		defer w.Stop()
		if o := freshOverview(t, w); o.Problem != "" || o.Queues[0].Waiting != 4 {
			t.Errorf("%+v", o)
		}
	})
}

func TestHistoryKeepsAPeakBetweenMoments(t *testing.T) {
	var line timeline
	line.record(start, queue.Pulse{Waiting: 284})
	for at := pulseInterval; at < 2*HistoryStep; at += pulseInterval {
		line.record(start.Add(at), queue.Pulse{Waiting: 17})
	}
	if m := line.moments; len(m) != 2 || m[0].Waiting != 284 || m[1].Waiting != 17 {
		t.Errorf("%+v", m)
	}
}

func TestABusyTenantIsListedWhileItHasAnyJob(t *testing.T) {
	for jobs := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			k := api.KeyStat{Key: "a", Waiting: jobs & 1, InFlight: jobs >> 1 & 1, Retrying: jobs >> 2, Usage: &api.Usage{}}
			q := queueWithUsage(time.Now(), k)
			q.Keys = nil
			w := NewWatcher(&fakeAgent{queues: []*api.QueueStatus{q}}, &Ledger{})
			defer w.Stop()
			if listed := len(freshOverview(t, w).Queues[0].Tenants) > 0; listed != (jobs > 0) {
				t.Errorf("%+v is listed: %t", k, listed)
			}
		})
	}
}

func TestTheFirstMomentHasRates(t *testing.T) {
	for name, unknownFor := range map[string]int{"a known leader": 0, "a leader that is heard late": 3} {
		var line timeline
		for i := range int(HistoryStep / pulseInterval) {
			var p queue.Pulse
			if i >= unknownFor {
				p = queue.Pulse{Started: 5000 + 20*uint64(i), Failed: 70 + 2*uint64(i)}
			}
			line.record(start.Add(time.Duration(i)*pulseInterval), p)
		}
		near(t, name+": deliveries", line.moments[0].DeliveredPerSecond, 10)
		near(t, name+": failures", line.moments[0].FailedPerSecond, 1)
	}
}

func TestAnIdleTenantKeepsItsShareOfWorkerTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queueWithUsage(time.Now(), api.KeyStat{Key: "idle", Usage: &api.Usage{RecentSeconds: 3}},
			api.KeyStat{Key: "busy", Waiting: 1, Usage: &api.Usage{RecentSeconds: 1}}, api.KeyStat{Key: "forgotten", Usage: &api.Usage{}})
		q.Keys, q.KeysTotal = q.Keys[1:2], 1
		w := NewWatcher(&fakeAgent{queues: []*api.QueueStatus{q}}, &Ledger{})
		defer w.Stop()
		got := freshOverview(t, w).Queues[0]
		if len(got.Tenants) != 1 || len(got.UnlistedTimeShares) != 1 {
			t.Errorf("the listed tenants are %+v, and the others %v", got.Tenants, got.UnlistedTimeShares)
		}
		near(t, "the idle tenant's share", got.UnlistedTimeShares["idle"], 0.75)
	})
}
