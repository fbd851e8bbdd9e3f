package overview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeAgent is what is looked at.
type fakeAgent struct {
	mu      sync.Mutex
	asked   int // queues
	aged    int // tenants
	deads   int
	queues  []*api.QueueStatus
	pulse   queue.Pulse
	broken  map[string]error
	takes   time.Duration // each queue
	away    bool
	weights map[string]float64
}

func (f *fakeAgent) Status() *api.AgentStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &api.AgentStatus{Agent: "a1", Broker: api.BrokerStatus{Connected: !f.away}}
}

func (f *fakeAgent) Definitions() (list []config.Queue) {
	for _, q := range f.queues {
		list = append(list, config.Queue{Name: q.Name, Levels: q.Levels, FairShare: config.FairShare{Enabled: true}})
	}
	return list
}

func (f *fakeAgent) Pulse(string) queue.Pulse {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pulse
}

func (f *fakeAgent) Queue(_ context.Context, name string, _ int) (*api.QueueStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	time.Sleep(f.takes)
	f.asked++
	if err := f.broken[name]; err != nil {
		return nil, err
	}
	for _, q := range f.queues {
		if q.Name == name {
			return q, nil
		}
	}
	return nil, errors.New("no such queue")
}

func (f *fakeAgent) FixedWeight(_ config.Queue, key string) (float64, bool) {
	w, ok := f.weights[key]
	return w, ok
}

func (f *fakeAgent) Oldest(_ context.Context, _, key string) (float64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.aged++
	return map[string]float64{"flood": 1, "a": 2}[key], nil
}

func (f *fakeAgent) Latest(context.Context, string, int) ([]api.DeadLetter, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.deads++
	return []api.DeadLetter{{Seq: 9, Reason: "rejected"}}, nil
}

func (f *fakeAgent) VisitRetries(context.Context, config.Queue, func(int, string)) error { return nil }

func (f *fakeAgent) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked
}

func queueOf(name string, keys ...api.KeyStat) *api.QueueStatus {
	q := &api.QueueStatus{QueueSummary: api.QueueSummary{Name: name, Levels: 2}, Keys: keys, KeysTotal: len(keys), LevelStats: []api.LevelStat{{Priority: 0}, {Priority: 1}}}
	q.Usage = &api.Usage{}
	for _, k := range keys {
		q.Waiting += k.Waiting
	}
	return q
}

// handed returns the delivery of a job that has the weight 3.
func handed(key string) []delivery.Delivery {
	m := &broker.Message{Queue: "orders", Key: key}
	m.Weight = 3000
	return []delivery.Delivery{{Message: m}}
}

// started returns a copy of the status in which the leader has counted n more deliveries of a listed tenant.
func started(before *api.QueueStatus, key string, level int, waited time.Duration, n uint64) *api.QueueStatus {
	q := *before
	q.Keys, q.LevelStats = slices.Clone(q.Keys), slices.Clone(q.LevelStats)
	tenant := &q.Keys[slices.IndexFunc(q.Keys, func(k api.KeyStat) bool { return k.Key == key })]
	for _, counter := range []**api.Usage{&q.Usage, &q.LevelStats[level].Usage, &tenant.Usage} {
		u := *cmp.Or(*counter, &api.Usage{})
		u.Started, u.WaitSeconds, u.PeakWaitSeconds = u.Started+n, u.WaitSeconds+float64(n)*waited.Seconds(), waited.Seconds()
		*counter = &u
	}
	return &q
}

// freshOverview returns an overview that is newer than those before it.
func freshOverview(t *testing.T, w *Watcher) *api.Overview {
	t.Helper()
	time.Sleep(time.Second)
	o, err := w.Overview(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// While nobody looks, nothing is asked, and after a while nothing is noted.
func TestNobodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, l := &fakeAgent{queues: []*api.QueueStatus{queueOf("orders", api.KeyStat{Key: "a", Usage: &api.Usage{}})}}, &Ledger{}
		w := NewWatcher(f, l)
		defer w.Stop()
		for range 2 {
			l.Handed(handed("a"))
			if len(l.drain()) > 0 {
				t.Fatal("deliveries are noted although nobody looks")
			}
			if q := freshOverview(t, w).Queues[0]; q.WindowSeconds != 0 {
				t.Errorf("rates of the time before somebody looked: %+v", q)
			}
			l.Handed(handed("a"))
			f.queues[0] = started(f.queues[0], "a", 0, 0, 3)
			if q := freshOverview(t, w).Queues[0]; q.Deliveries != 3 || q.Tenants[0].Weight != 3 {
				t.Errorf("%d deliveries with the weight %v, want 3 and 3", q.Deliveries, q.Tenants[0].Weight)
			}
			before := f.count()
			time.Sleep(Linger + time.Second)
			if f.count() != before {
				t.Error("queues are asked although nobody looks")
			}
		}
	})
}

// However many look: one overview per interval, the same for all. One that takes long is taken seldom.
func TestAllSeeTheSame(t *testing.T) {
	for takes, want := range map[time.Duration]int{0: 120, 500 * time.Millisecond: 30} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeAgent{queues: []*api.QueueStatus{queueOf("orders")}, takes: takes}
			w := NewWatcher(f, &Ledger{})
			defer w.Stop()
			var work sync.WaitGroup
			for range 50 {
				work.Go(func() {
					for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
						if o, err := w.Overview(t.Context()); err != nil || time.Since(o.At) > Interval+4*takes {
							t.Errorf("%v old, %v", time.Since(o.At), err)
						}
					}
				})
			}
			work.Wait()
			if n := f.count(); n < want*9/10 || n > want+1 {
				t.Errorf("%d looks of %v in a minute, want about %d", n, takes, want)
			}
		})
	}
}

func TestRatesAndWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := queueOf("orders", api.KeyStat{Key: "flood", Waiting: 1000, InFlight: 2, Weight: 1, Usage: &api.Usage{}},
			api.KeyStat{Key: "a", Waiting: 1, Weight: 3, Usage: &api.Usage{}})
		orders.Dead = 4
		f := &fakeAgent{queues: []*api.QueueStatus{orders}, weights: map[string]float64{"a": 3}}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		if q := freshOverview(t, w).Queues[0]; !q.Tenants[0].Noisy || q.WindowSeconds != 0 || q.Noisy.Tenants != 1 {
			t.Errorf("the first overview: %+v", q)
		}
		f.queues[0] = started(started(orders, "flood", 1, time.Second, 30), "a", 0, 10*time.Millisecond, 20)
		q := freshOverview(t, w).Queues[0]
		if q.Deliveries != 50 || q.DeliveredPerSecond != 50/q.WindowSeconds {
			t.Errorf("%d deliveries, %v per second in %v s", q.Deliveries, q.DeliveredPerSecond, q.WindowSeconds)
		}
		if q.LevelStats[0].DeliveredPerSecond != 20/q.WindowSeconds || q.LevelStats[1].DeliveredPerSecond != 30/q.WindowSeconds {
			t.Errorf("levels %+v", q.LevelStats)
		}
		if q.Tenants[0].Share != 0.6 || q.Tenants[0].Fair != 0.25 || q.Tenants[1].Fair != 0.75 {
			t.Errorf("tenants %+v", q.Tenants)
		}
		if q.Quiet.LongestSeconds != 0.01 || q.Noisy.WaitedSeconds != 1 {
			t.Errorf("quiet waited %v s, noisy %v s", q.Quiet.LongestSeconds, q.Noisy.WaitedSeconds)
		}
		if q.Tenants[0].OldestAgeSeconds != 1 || q.Quiet.OldestAgeSeconds != 2 || q.Noisy.OldestAgeSeconds != 1 {
			t.Errorf("ages: tenant %v, quiet %v, noisy %v", q.Tenants[0].OldestAgeSeconds, q.Quiet.OldestAgeSeconds, q.Noisy.OldestAgeSeconds)
		}
		if len(q.Latest) != 1 || q.Latest[0].Seq != 9 {
			t.Errorf("dead letters %+v", q.Latest)
		}
		for range 10 {
			freshOverview(t, w)
		}
		if f.deads != 1 {
			t.Errorf("dead letters were read %d times although none has died since", f.deads)
		}
	})
}

func TestADeadLetterThatReplacesAnotherIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := queueOf("orders")
		f := &fakeAgent{queues: []*api.QueueStatus{orders}}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		for _, dead := range []uint64{1, 0, 1} { // the second look is too early for a read
			orders.Dead = dead
			freshOverview(t, w)
		}
		if f.deads != 2 {
			t.Errorf("%d reads after their number has come back, want 2", f.deads)
		}
		for range deadRecheck / time.Second {
			freshOverview(t, w)
		}
		if f.deads != 3 {
			t.Errorf("%d reads after their number has stood still for %v, want 3", f.deads, deadRecheck)
		}
	})
}

// One queue that cannot be looked at is shown as it was, and the others as they are.
func TestOneQueueFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeAgent{queues: []*api.QueueStatus{queueOf("bad", api.KeyStat{Key: "x", Waiting: 7, Weight: 1}), queueOf("good")}}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		freshOverview(t, w)
		f.mu.Lock()
		f.broken = map[string]error{"bad": errors.New("its stream is gone")}
		f.mu.Unlock()
		o := freshOverview(t, w)
		if o.Problem != "queue bad: its stream is gone" || o.Queues[0].Waiting != 7 || !o.Queues[0].AsOf.Before(o.At) || o.Queues[1].AsOf.Before(o.At) {
			t.Errorf("problem %q, queues %+v", o.Problem, o.Queues)
		}
		// Without NATS nothing is asked, and nothing waited for.
		f.mu.Lock()
		f.away, f.asked = true, 0
		f.mu.Unlock()
		if o = freshOverview(t, w); f.count() != 0 || o.Problem == "" || o.Queues[0].Waiting != 7 {
			t.Errorf("without NATS: asked %d times, problem %q", f.count(), o.Problem)
		}
	})
}

// A scrape gets new samples without what is for people, or those before when it would have to wait for long.
func TestSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeAgent{queues: []*api.QueueStatus{queueOf("orders", api.KeyStat{Key: "flood", Waiting: 1000}, api.KeyStat{Key: "a", Waiting: 1})}}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		sample := func(what string, age time.Duration, failed bool) {
			t.Helper()
			time.Sleep(10 * time.Second)
			got := w.Samples()
			if len(got) != 1 || got[0].Waiting != 1001 || got[0].NoisyWaiting != 1000 || !got[0].Noisy["flood"] || got[0].Noisy["a"] || time.Since(got[0].At) != age || got[0].Failed != failed {
				t.Errorf("%s: sampled %+v", what, got)
			}
		}
		sample("at first", 0, false)
		if f.aged > 0 || f.deads > 0 {
			t.Error("somebody was asked for what is for people")
		}
		f.broken = map[string]error{"orders": errors.New("its stream is gone")}
		sample("a broken queue", 10*time.Second, true)
		f.broken, f.takes = nil, time.Minute
		sample("a queue that does not answer", 20*time.Second+scrapeTimeout, true)
	})
}

// The last hour is there when somebody comes, although nobody looked, and goes on when another agent leads and counts anew.
func TestTheLastHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeAgent{queues: []*api.QueueStatus{queueOf("orders")}}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go w.Remember(ctx)
		time.Sleep(HistoryStep / 2) // changes come between the moments
		steps := int(HistoryLength / HistoryStep)
		for i := range steps + 10 {
			f.mu.Lock()
			f.pulse = queue.Pulse{Waiting: i, InFlight: 2, Started: f.pulse.Started + 60}
			if i == steps {
				f.pulse.Started = 30
			}
			f.mu.Unlock()
			time.Sleep(HistoryStep)
		}
		got := w.History()["orders"]
		if len(got) != steps || f.count() != 0 {
			t.Fatalf("%d moments, want %d; %d questions, want none", len(got), steps, f.count())
		}
		for i, m := range got {
			rate := 2.0
			if i == steps-10 {
				rate = 1
			}
			if m.Waiting != i+10 || m.InFlight != 2 || m.DeliveredPerSecond != rate {
				t.Errorf("moment %d: %+v", i, m)
			}
		}
	})
}

// Of many tenants and many queues, an overview has a bounded part.
func TestBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeAgent{}
		var keys []api.KeyStat
		for i := range 1000 {
			keys = append(keys, api.KeyStat{Key: fmt.Sprint("k", i), Waiting: 5, Weight: 1})
		}
		for i := range 100 {
			f.queues = append(f.queues, queueOf(fmt.Sprint("q", i), keys...))
		}
		w := NewWatcher(f, &Ledger{})
		defer w.Stop()
		rows := 0
		for _, q := range freshOverview(t, w).Queues {
			rows += len(q.Tenants)
			if q.Rest.Tenants+len(q.Tenants) != 1000 {
				t.Fatalf("%d tenants in %s", q.Rest.Tenants+len(q.Tenants), q.Name)
			}
		}
		if rows > MaxRows || f.aged > maxAgeReads {
			t.Errorf("%d rows, %d ages", rows, f.aged)
		}
	})
	var l Ledger
	l.setEnabled(true)
	for i := range maxNotedTenants + 500 {
		l.Handed(handed(fmt.Sprint(i)))
	}
	if weights := l.drain()["orders"]; len(weights) != maxNotedTenants {
		t.Errorf("%d tenants are noted", len(weights))
	}
}

func TestStop(t *testing.T) {
	w := NewWatcher(&fakeAgent{}, &Ledger{})
	w.Stop()
	w.Stop()
	if o, err := w.Overview(t.Context()); err == nil || w.Samples() != nil {
		t.Errorf("after Stop: %v", o)
	}
}
