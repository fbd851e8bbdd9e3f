package queue

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// These workloads run with the file from init. Their quiet tenants need a twentieth of the slots, unless a row says otherwise.
const (
	quietLoad = 5
	forGood   = time.Hour // longer than any of the workloads with hanging jobs
)

// hang publishes far more jobs than there are slots, which fail after the given time.
func (w *workload) hang(t *simTenant, duration time.Duration) {
	for range 40 * w.slots {
		w.sendFailing(t, duration)
	}
}

// hangInTurn lets n tenants hang, ten seconds apart.
func hangInTurn(n int, duration time.Duration) func(*workload) {
	return func(w *workload) {
		w.webhooks(quietLoad, func(*simTenant) {
			for i := range n {
				w.after(time.Duration(i)*10*time.Second, func() { w.hang(w.tenant(1), duration) })
			}
		})
	}
}

func hangSteady(w *workload) {
	w.webhooks(quietLoad, func(t *simTenant) { w.every(200*time.Millisecond, func() { w.send(t, 1, forGood) }) })
}

// hangExport lets two other tenants each start one long job beside a hanging tenant.
func hangExport(w *workload) {
	w.webhooks(quietLoad, func(t *simTenant) {
		w.hang(t, forGood)
		w.after(10*time.Second, func() { w.send(w.tenant(1), 1, forGood); w.send(w.tenant(1), 1, forGood) })
	})
}

// hangMixed lets every other job of a burst hang.
func hangMixed(duration time.Duration) func(*workload) {
	return func(w *workload) {
		w.webhooks(quietLoad, func(t *simTenant) {
			for range 40 * w.slots {
				w.sendFailing(t, duration)
				w.send(t, 1, 20*time.Millisecond)
			}
		})
	}
}

// hangStops lets a quick backlog begin to hang.
func hangStops(duration time.Duration) func(*workload) {
	return func(w *workload) {
		t := w.tenant(1)
		w.flood(t, 150*time.Millisecond, 100*time.Second)
		w.webhooks(quietLoad, func(*simTenant) { t.onStart = func() { w.sendFailing(t, duration) } })
	}
}

// hangDegrades lets an endpoint answer slowly, and then hang. Later, two other tenants each start one long job.
func hangDegrades(w *workload) {
	w.webhooks(quietLoad, func(t *simTenant) {
		w.every(time.Second, func() {
			if w.elapsed() < w.from+10*time.Second {
				w.send(t, 1, 2*time.Second)
			} else {
				w.send(t, 1, forGood)
			}
		})
		w.after(40*time.Second, func() { w.send(w.tenant(1), 1, forGood); w.send(w.tenant(1), 1, forGood) })
	})
}

// hangLull lets the jobs hang while the others are idle. They return after a minute, and need 15 % of the slots.
func hangLull(w *workload) {
	w.after(0, func() {
		w.send(w.tenant(1), 1, time.Millisecond)
		w.hang(w.tenant(1), forGood)
	})
	w.from, w.until = time.Minute, 3*time.Minute
	w.after(w.from, func() { w.customers(15, 150*time.Millisecond) })
}

func TestWithTheSlowStartAQuietTenantHardlyWaits(t *testing.T) {
	for _, row := range []struct {
		name        string
		slots       []int
		load        func(*workload)
		spareIsFine bool // spare slots alone may be enough
	}{
		{"hang-burst", []int{20}, hangBurst(quietLoad), true},
		{"hang-steady", []int{20}, hangSteady, true},
		{"hang-burst", []int{2, 3}, hangBurst(quietLoad), false},
		{"hang-export", []int{20}, hangExport, false},
		{"hang-export with a change of leader", []int{20}, func(w *workload) {
			hangExport(w)
			w.after(125*time.Second, func() { w.restart(); w.reportSlots("b", w.slots) })
		}, false},
		{"hang-two", []int{4, 5, 8, 20, 100}, hangInTurn(2, forGood), false},
		{"hang-three", []int{20}, hangInTurn(3, forGood), false},
		{"hang-three30", []int{20}, hangInTurn(3, 30*time.Second), false},
		{"hang-mixed", []int{20}, hangMixed(30 * time.Second), true},
		{"hang-mixed for good", []int{10, 20}, hangMixed(forGood), false},
		{"hang-stops", []int{20}, hangStops(30 * time.Second), true},
		{"hang-stops for good", []int{10, 20}, hangStops(forGood), false},
		{"hang-degrades", []int{20}, hangDegrades, false},
		{"hang-lull", []int{20}, hangLull, false},
	} {
		for _, slots := range row.slots {
			t.Run(fmt.Sprint(row.name, " on ", slots), func(t *testing.T) {
				if slots >= 10 {
					longtest.Only(t)
				}
				both, spareOnly := runWorkload(t, initQueue(t), slots, row.load), runWorkload(t, spareOnlyQueue(t), slots, row.load)
				t.Logf("within a second: %.1f %%, and %.1f %% without the slow start", both.prompt, spareOnly.prompt)
				if both.prompt < 99 {
					t.Error("want 99 %")
				}
				if !row.spareIsFine && spareOnly.prompt >= 99 {
					t.Error("the row holds without the slow start too, so it proves nothing")
				}
			})
		}
	}
}

func runWorkload(t *testing.T, def config.Queue, slots int, load func(*workload)) outcome {
	w := newWorkload(t, def, slots, 1)
	load(w)
	return w.run()
}

func importQuick(w *workload) { w.imports(1, 10, 200*time.Millisecond) }

func TestTheSlowStartCostsLittle(t *testing.T) {
	for _, row := range []struct {
		name  string
		slots []int
		load  func(*workload)
		busy  float64
	}{
		{"lone-import", []int{2, 20}, func(w *workload) { w.imports(1, 0, time.Minute) }, 99.999},
		{"import-quick", []int{20}, importQuick, 90},
		{"import-quick", []int{10}, importQuick, 89}, // the worst case: one of ten slots stays free
		{"import-quick", []int{2, 4, 9, 100}, importQuick, 97},
		{"export-and-flood", []int{20}, func(w *workload) {
			importQuick(w)
			w.after(0, func() { w.send(w.tenants[0], 1, time.Hour) })
		}, 90},
		{"import-slow", []int{20}, importSlow, 90},
		{"three-imports", []int{20}, func(w *workload) { w.imports(3, 10, time.Minute) }, 90},
		{"import-slow", []int{2, 3}, importSlow, 97},
		{"import-failing", []int{20}, func(w *workload) {
			importSlow(w)
			t := w.tenants[0]
			succeed := t.onStart
			t.onStart = func() {
				if w.random.IntN(3) == 0 {
					w.sendFailing(t, w.about(time.Minute))
				} else {
					succeed()
				}
			}
		}, 88},
	} {
		for _, slots := range row.slots {
			t.Run(fmt.Sprint(row.name, " on ", slots), func(t *testing.T) {
				if slots > 20 {
					longtest.Only(t)
				}
				o := runWorkload(t, initQueue(t), slots, row.load)
				if t.Logf("%.1f %% busy", o.busy); o.busy < row.busy {
					t.Errorf("the workers were %.1f %% busy, want %v", o.busy, row.busy)
				}
			})
		}
	}
}

func TestAnImportThatJoinsAnotherGetsItsShareDuringItsFirstJob(t *testing.T) {
	o := runWorkload(t, initQueue(t), 20, func(w *workload) {
		w.flood(w.tenant(1), 10*time.Minute, 10*time.Minute)
		w.flood(w.tenant(1), 20*time.Second, 0)
		w.trickle(1, 6*time.Second, 100*time.Millisecond)
		w.from, w.until = 640*time.Second, 880*time.Second
	})
	if t.Logf("the newcomer gets %.1f %%, and the workers are %.1f %% busy", o.shares[0], o.busy); o.shares[0] < 40 || o.busy < 90 {
		t.Error("want 40 % and 90 %")
	}
}

func TestABatchTakesAtMostOneMoreRound(t *testing.T) {
	const round = 10 * time.Minute
	for jobs, rounds := range map[int]int{10: 1, 19: 2, 57: 4} {
		w := newWorkload(t, initQueue(t), 20, 1)
		batch := w.tenant(1)
		w.trickle(1, 6*time.Second, 100*time.Millisecond)
		w.after(10*time.Second, func() { w.send(batch, jobs, round) })
		w.until = time.Duration(rounds)*round + 11*time.Second
		if w.run(); batch.worked != time.Duration(jobs)*round {
			t.Errorf("%d jobs have had %v of %v after %d rounds", jobs, batch.worked, time.Duration(jobs)*round, rounds)
		}
	}
}

func TestTheSlowStartKeepsTheSharesOfBacklogs(t *testing.T) {
	const slots = 16
	for _, row := range []struct {
		name   string
		weight config.Weight
		load   func(*workload)
		share  float64 // of the first tenant, in percent of the time that all tenants get
	}{
		{"whale", (slots + 2) * 1000, func(w *workload) {
			w.flood(w.tenant(1), 100*time.Millisecond, 0)
			for i := range slots + 2 {
				w.flood(w.tenant(1), time.Second/time.Duration(1+i%2*9), 0)
			}
		}, 50},
		{"weights", 3000, func(w *workload) {
			w.flood(w.tenant(1), 50*time.Millisecond, 0)
			w.flood(w.tenant(1), time.Second, 0)
		}, 75},
		{"alone", 1000, func(w *workload) {
			w.flood(w.tenant(1), 10*time.Second, 0)
			w.flood(w.tenant(1), 100*time.Millisecond, 100*time.Second)
			w.from, w.until = 115*time.Second, 135*time.Second
		}, 50},
	} {
		t.Run(row.name, func(t *testing.T) {
			def := initQueue(t)
			def.FairShare.Weights = map[string]config.Weight{"t0": row.weight}
			o := runWorkload(t, def, slots, func(w *workload) { w.until = time.Minute; row.load(w) })
			share := 100 * o.shares[0] / o.busy
			if t.Logf("a share of %.1f %%, and the workers are %.1f %% busy", share, o.busy); math.Abs(share-row.share) > 2 || o.busy < 93 {
				t.Errorf("want a share within two points of %v %%, and 93 %% busy", row.share)
			}
		})
	}
}
