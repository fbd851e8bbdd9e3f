package queue

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestRunnableLeavesOutWhatIsHeld(t *testing.T) {
	def := fair(1)
	def.ConcurrencyPerKey = 2
	s := newStream(t, def)
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "paused"}}})
	for _, key := range []string{"snoozed", "capped", "paused"} {
		s.publish(repeat(5, "p0."+key)...)
	}
	s.settleWith(s.next(4)[0], Settlement{Result: Snooze, Delay: time.Hour, WholeKey: true})
	s.now = s.now.Add(time.Minute)
	s.publish(repeat(6, "p0.free")...)
	s.fill()
	n := s.q.Numbers(s.now, 1)
	if l := n.Levels[0]; l.Waiting != 17 || l.InFlight != 3 || l.Later != 1 || l.Runnable != 2 || n.Total != 4 || n.Keys[0].Key != "free" {
		t.Errorf("got %+v", n)
	}
	if at, _, _ := s.q.OldestRunnable(); !at.Equal(s.now) {
		t.Errorf("the oldest runnable job is from %v", at)
	}
	s.q.Control(api.QueueControls{Paused: &api.Said{}})
	if n := s.q.Numbers(s.now, 1); n.Levels[0].Runnable+n.Keys[0].Runnable != 0 {
		t.Errorf("in a paused queue: %+v", n)
	}
}

func TestUsageIsMeasuredInEveryMode(t *testing.T) {
	for mode, share := range map[string]config.FairShare{"arrival": {}, "turns": {Enabled: true}, "time": {Enabled: true, By: config.ShareByTime}} {
		f := newFleet(t, config.Queue{FairShare: share}, 1, 2)
		f.length = func(m Taken) time.Duration {
			return map[string]time.Duration{"slow": 3 * time.Second, "quick": 10 * fleetStep}[m.Key]
		}
		for range 1000 {
			f.publish("p0.slow", "p0.quick")
		}
		f.run(70 * time.Second)
		n, recent := f.q.Numbers(f.now, 5), 0.0
		for _, k := range n.Busiest {
			recent += k.Usage.RecentSeconds
			if math.Abs(k.Usage.WorkerSeconds-f.used[k.Key].Seconds()) > 1e-6 || int(k.Usage.Acked) != f.acked[k.Key] || k.Waiting+int(k.Usage.Started) != 1000 {
				t.Errorf("%s: %+v with %+v; handlers saw %v and %v", mode, k, k.Usage, f.used, f.acked)
			}
		}
		if math.Abs(recent-n.Usage.RecentSeconds) > 1e-6 || recent >= n.Usage.WorkerSeconds || strings.Contains(n.Suggestion, `"slow"`) != (mode == "turns") {
			t.Errorf("%s: tenants have %v of %+v; suggested is %q", mode, recent, n.Usage, n.Suggestion)
		}
	}
}

func TestMetersAreBoundedAndKeepTheBusiest(t *testing.T) {
	var u meters
	u.reset(1, 1)
	u.start(1, &Taken{Message: new(Message), Key: "busy"}, 0, 0, false)
	now := journal.Instant(time.Second)
	u.end(now, 0, 0, "busy", time.Second)
	for i := range 2 * maxIdleMeters {
		u.start(now, &Taken{Message: new(Message), Key: fmt.Sprint(i)}, 0, 0, false)
		u.end(now, 0, 0, fmt.Sprint(i), 0)
	}
	if top := u.busiest(now, 1); len(u.tenants) > maxIdleMeters || top[0].key != "busy" {
		t.Errorf("of %d meters the busiest is %q", len(u.tenants), top[0].key)
	}
}

// One operation is a second of a fleet of 1,000 agents with 64 jobs each.
func BenchmarkBeatsOfAFleet(b *testing.B) {
	state, beats := journal.NewState(), make([]Beat, 1000)
	for seq := uint64(1); seq <= 64_000; seq++ {
		beat := &beats[seq%1000]
		beat.Boot, beat.Open, beat.Held = fmt.Sprint(seq%1000), 2, append(beat.Held, Holding{Seq: seq, Take: 1})
		state.Out[seq] = journal.Running{Line: "p0.a", Boot: beat.Boot, Take: 1}
	}
	q := New(fair(1), state, start, nil)
	for b.Loop() {
		for i := range beats {
			q.Beat(start, &beats[i])
		}
		q.Pulse(start)
		q.GiveUp(start)
	}
}

func BenchmarkNumbersWithManyBackingOff(b *testing.B) {
	state := journal.NewState()
	for seq := range uint64(200_000) {
		state.Back[seq+1] = journal.Returned{Line: fmt.Sprint("p0.t", seq%1000), Until: start.Add(time.Hour)}
	}
	q := New(fair(1), state, start, nil)
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	for b.Loop() {
		q.Numbers(start, 100)
	}
	b.ReportMetric(float64(memory.HeapAlloc>>20), "MiB")
}
