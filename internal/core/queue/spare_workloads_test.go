package queue

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/spare"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// initQueue returns the queue that fairlead init writes.
func initQueue(t *testing.T) config.Queue {
	t.Helper()
	text, err := os.ReadFile("../../../cmd/internal/command/starter.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Parse("starter.yaml", text, func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return cfg.Queues[0]
}

// spareOnlyQueue returns the queue that fairlead init wrote in 0.9.0.
func spareOnlyQueue(t *testing.T) config.Queue {
	t.Helper()
	def := initQueue(t)
	def.FairShare.SlowStart = false
	return def
}

// workload runs tenants' jobs on one agent's slots, in virtual time.
type workload struct {
	*stream
	random      *rand.Rand
	slots       int
	events      []workloadEvent // the next one is last
	tenants     []*simTenant
	jobs        map[uint64]simJob // those that have not started
	running     int
	from, until time.Duration // the period that is measured
	waits       []time.Duration
}

type workloadEvent struct {
	at time.Duration
	do func()
}

type simTenant struct {
	subject string
	quiet   bool // its waits are measured
	onStart func()
	worked  time.Duration
}

type simJob struct {
	tenant            *simTenant
	arrival, duration time.Duration
	fails             bool
}

func newWorkload(t *testing.T, def config.Queue, slots int, seed uint64) *workload {
	return &workload{stream: newStream(t, def), random: rand.New(rand.NewPCG(seed, 1)), slots: slots, jobs: map[uint64]simJob{}}
}

func (w *workload) elapsed() time.Duration { return w.now.Sub(start) }

func (w *workload) after(d time.Duration, do func()) {
	e := workloadEvent{w.elapsed() + d, do}
	i, _ := slices.BinarySearchFunc(w.events, e, func(a, b workloadEvent) int { return cmp.Compare(b.at, a.at) })
	w.events = slices.Insert(w.events, i, e)
}

// about returns a duration between a half and one and a half of the mean.
func (w *workload) about(mean time.Duration) time.Duration {
	return mean/2 + time.Duration(w.random.Int64N(int64(mean)))
}

func (w *workload) every(gap time.Duration, do func()) {
	w.after(w.about(gap), func() { do(); w.every(gap, do) })
}

// tenant adds a tenant. Its key is t0 for the first one, and so on.
func (w *workload) tenant(level int) *simTenant {
	t := &simTenant{subject: fmt.Sprintf("p%d.t%d", level, len(w.tenants)), onStart: func() {}}
	w.tenants = append(w.tenants, t)
	return t
}

func (w *workload) send(t *simTenant, n int, duration time.Duration) {
	for range n {
		w.publish(t.subject)
		w.jobs[w.last] = simJob{tenant: t, arrival: w.elapsed(), duration: duration}
	}
}

// sendFailing publishes a job that fails after the given time, and is not retried.
func (w *workload) sendFailing(t *simTenant, duration time.Duration) {
	w.publish(t.subject)
	w.jobs[w.last] = simJob{tenant: t, arrival: w.elapsed(), duration: duration, fails: true}
}

// flood gives a tenant a backlog that never ends, from the given time on.
func (w *workload) flood(t *simTenant, mean, from time.Duration) {
	t.onStart = func() { w.send(t, 1, w.about(mean)) }
	w.after(from, func() {
		for range w.slots {
			t.onStart()
		}
	})
}

// trickle adds n quiet tenants.
func (w *workload) trickle(n int, gap, mean time.Duration) {
	for range n {
		t := w.tenant(1)
		t.quiet = true
		w.every(gap, func() { w.send(t, 1, w.about(mean)) })
	}
}

// customers adds 40 quiet tenants that together need the given percentage of the slots.
func (w *workload) customers(load int, mean time.Duration) {
	w.trickle(40, 40*mean*100/time.Duration(load*w.slots), mean)
}

// webhooks runs customers beside one tenant whose endpoint starts to hang after two minutes.
func (w *workload) webhooks(load int, hang func(*simTenant)) {
	const quick = 150 * time.Millisecond
	t := w.tenant(1)
	w.customers(load, quick)
	w.from, w.until = 120*time.Second, 240*time.Second
	w.every(time.Second, func() {
		if w.elapsed() < w.from {
			w.send(t, 1, w.about(quick))
		}
	})
	w.after(w.from, func() { hang(t) })
}

// imports runs backlogs beside a few quiet tenants.
func (w *workload) imports(backlogs, quiet int, mean time.Duration) {
	for range backlogs {
		w.flood(w.tenant(1), mean, 30*mean)
	}
	w.trickle(quiet, max(6*mean, time.Second), max(mean/10, 100*time.Millisecond))
	w.from, w.until = 30*mean, 230*mean
}

// outcome describes the measured period of a workload.
type outcome struct {
	median, p99 time.Duration // of the quiet tenants' waits
	prompt      float64       // the percentage of the quiet tenants' jobs that started within a second
	busy        float64       // the percentage of the slots' time that was used
	shares      []float64     // each tenant's percentage of the slots' time
}

func (w *workload) run() (o outcome) {
	w.every(time.Second, func() {}) // the heartbeat
	for w.events[len(w.events)-1].at <= w.until {
		e := w.events[len(w.events)-1]
		w.events, w.now = w.events[:len(w.events)-1], start.Add(e.at)
		w.q.Due(w.now)
		w.q.ReportSlots(w.now, "b", spare.Report{Slots: w.slots})
		e.do()
		for w.running < w.slots && w.startOne() {
		}
		w.kept = Effects{}
	}
	for _, j := range w.jobs {
		w.recordWait(j)
	}
	if slices.Sort(w.waits); len(w.waits) > 0 {
		o.median, o.p99 = w.waits[len(w.waits)/2], w.waits[len(w.waits)*99/100]
		prompt, _ := slices.BinarySearch(w.waits, time.Second)
		o.prompt = 100 * float64(prompt) / float64(len(w.waits))
	}
	for _, t := range w.tenants {
		share := 100 * float64(t.worked) / float64(time.Duration(w.slots)*(w.until-w.from))
		o.shares, o.busy = append(o.shares, share), o.busy+share
	}
	return o
}

func (w *workload) recordWait(j simJob) {
	if j.tenant.quiet && j.arrival >= w.from {
		w.waits = append(w.waits, w.elapsed()-j.arrival)
	}
}

func (w *workload) startOne() bool {
	got := w.next(1)
	if len(got) == 0 {
		return false
	}
	j := w.jobs[got[0].Seq]
	delete(w.jobs, got[0].Seq)
	w.recordWait(j)
	j.tenant.onStart()
	j.tenant.worked += max(min(w.elapsed()+j.duration, w.until)-max(w.elapsed(), w.from), 0)
	w.running++
	w.after(j.duration, func() {
		w.running--
		w.end(got[0], Settlement{Result: Ack, Failed: j.fails})
	})
	return true
}

func hangBurst(load int) func(*workload) {
	return func(w *workload) { w.webhooks(load, func(t *simTenant) { w.send(t, 40*w.slots, time.Hour) }) }
}

func importSlow(w *workload) { w.imports(1, 10, time.Minute) }

func TestBesideSlowJobsAQuietTenantHardlyWaits(t *testing.T) {
	const never = time.Hour
	for _, row := range []struct {
		name        string
		slots       int
		load        func(*workload)
		median, p99 time.Duration
	}{
		{"hang-burst", 20, hangBurst(15), never, time.Second},
		{"hang-burst beside half the load", 20, hangBurst(50), never, time.Second},
		{"hang-burst on 4 slots", 4, hangBurst(15), never, 2 * time.Second},
		{"hang-burst on 100 slots", 100, hangBurst(15), never, 2 * time.Second},
		{"hang-steady", 20, func(w *workload) {
			w.webhooks(15, func(t *simTenant) { w.every(200*time.Millisecond, func() { w.send(t, 1, time.Hour) }) })
		}, never, time.Second},
		{"hang-timeout", 20, func(w *workload) {
			w.webhooks(15, func(t *simTenant) { w.send(t, 800, 10*time.Second) })
		}, never, time.Second},
		{"hang-midway, after one timeout", 20, func(w *workload) {
			t := w.tenant(1)
			w.flood(t, 150*time.Millisecond, 0)
			w.customers(15, 150*time.Millisecond)
			w.after(60*time.Second, func() { t.onStart = func() { w.send(t, 1, 10*time.Second) } })
			w.from, w.until = 72*time.Second, 180*time.Second
		}, never, time.Second},
		{"every other job hangs", 20, func(w *workload) {
			w.webhooks(15, func(t *simTenant) {
				w.every(200*time.Millisecond, func() { w.send(t, 1, 10*time.Millisecond); w.send(t, 1, time.Hour) })
			})
		}, never, time.Second},
		{"hang-burst with a change of leader", 20, func(w *workload) {
			hangBurst(15)(w)
			w.after(150*time.Second, func() {
				w.restart()
				w.q.ReportSlots(w.now, "b", spare.Report{Slots: w.slots})
			})
		}, never, time.Second},
		{"import-slow", 20, importSlow, 100 * time.Millisecond, never},
	} {
		t.Run(row.name, func(t *testing.T) {
			if row.slots >= 10 {
				longtest.Only(t)
			}
			meets := func(def config.Queue) bool {
				w := newWorkload(t, def, row.slots, 1)
				row.load(w)
				o := w.run()
				t.Logf("spare_slots %t, slow_start %t: median %v, p99 %v, %.0f %% busy", def.FairShare.SpareSlots, def.FairShare.SlowStart, o.median, o.p99, o.busy)
				return o.median < row.median && o.p99 < row.p99
			}
			def := spareOnlyQueue(t)
			if !meets(initQueue(t)) || !meets(def) {
				t.Errorf("want a median under %v, and a p99 under %v", row.median, row.p99)
			}
			if def.FairShare.SpareSlots = false; meets(def) {
				t.Error("the row holds without spare slots too, so it proves nothing")
			}
		})
	}
}

func TestSpareSlotsCostLittle(t *testing.T) {
	for _, row := range []struct {
		name  string
		slots int
		load  func(*workload)
		busy  float64
	}{
		{"lone-import", 20, func(w *workload) { w.imports(1, 0, time.Minute) }, 99.999},
		{"three slots", 3, importSlow, 99.999},
		{"import-quick", 20, func(w *workload) { w.imports(1, 10, 200*time.Millisecond) }, 97},
		{"import-slow", 20, importSlow, 90},
		{"three-imports", 20, func(w *workload) { w.imports(3, 10, time.Minute) }, 90},
		{"import-slow on 100 slots", 100, importSlow, 95},
		{"import-slow on 4 slots", 4, importSlow, 70},
		{"all-slow", 20, func(w *workload) {
			w.flood(w.tenant(1), time.Minute, 10*time.Minute)
			w.customers(15, time.Minute)
			w.from, w.until = 10*time.Minute, 5*time.Hour
		}, 85},
	} {
		t.Run(row.name, func(t *testing.T) {
			if row.slots > 20 {
				longtest.Only(t)
			}
			w := newWorkload(t, spareOnlyQueue(t), row.slots, 1)
			row.load(w)
			o := w.run()
			if t.Logf("%.1f %% busy", o.busy); o.busy < row.busy {
				t.Errorf("the workers were %.1f %% busy, want %v", o.busy, row.busy)
			}
		})
	}
}

// In each row, the first tenant has slow jobs, and would be held to an eighth of the slots if others could take the slots
// that it leaves.
func TestSpareSlotsChangeNobodysShare(t *testing.T) {
	const slow = 5 * time.Second
	backlogs := func(n, level int, mean time.Duration) func(*workload) {
		return func(w *workload) {
			for range n {
				w.flood(w.tenant(level), mean, 0)
			}
		}
	}
	for _, row := range []struct {
		name        string
		by          string
		weight      config.Weight
		others      func(*workload)
		least, most float64
	}{
		{"beside quick jobs", config.ShareByTime, 1000, backlogs(1, 1, 200*time.Millisecond), 45, 55},
		{"three imports by turns", config.ShareByTurns, 1000, backlogs(2, 1, slow), 28, 35},
		{"three imports by time", config.ShareByTime, 1000, backlogs(2, 1, slow), 28, 35},
		{"a weight of 3 by turns", config.ShareByTurns, 3000, backlogs(2, 1, slow), 52, 62},
		{"a weight of 3 by cost", config.ShareByCost, 3000, backlogs(2, 1, slow), 52, 62},
		{"a weight of 3 by time", config.ShareByTime, 3000, backlogs(2, 1, slow), 52, 62},
		{"a weight of 12 beside twelve backlogs", config.ShareByTime, 12000, backlogs(12, 1, slow), 45, 55},
		{"above twelve backlogs", config.ShareByTime, 1000, backlogs(12, 2, slow), 85, 95},
		{"above a crowd", config.ShareByTime, 1000, func(w *workload) {
			w.after(0, func() {
				for range 500 {
					w.send(w.tenant(2), 1, slow)
				}
			})
		}, 85, 95},
	} {
		t.Run(row.name, func(t *testing.T) {
			for _, def := range []config.Queue{spareOnlyQueue(t), initQueue(t)} {
				def.FairShare.By, def.FairShare.Weights = row.by, map[string]config.Weight{"t0": row.weight}
				w := newWorkload(t, def, 20, 1)
				w.flood(w.tenant(1), slow, 0)
				row.others(w)
				w.trickle(5, 10*time.Second, 100*time.Millisecond)
				w.from, w.until = 30*time.Second, 300*time.Second
				if got := w.run().shares[0]; got < row.least || got > row.most {
					t.Errorf("slow_start %t: the tenant got %.1f %% of the slots' time, want %v to %v", def.FairShare.SlowStart, got, row.least, row.most)
				}
			}
		})
	}
}
