package recurring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const simulatedWindow = time.Minute

// environment is a stream of schedules and a queue, which outlive the runners. Requests take a random time, and some are lost.
type environment struct {
	mu       sync.Mutex
	rng      *rand.Rand
	lossy    bool
	forgets  bool // the queue suppresses no duplicates
	seq      uint64
	stored   map[timetable.Ref]Schedule
	jobs     []job
	runTime  time.Duration               // of each job
	full     map[string]bool             // tenants whose publishes are refused, slowly
	settings map[timetable.Ref][]setting // what callers were told, in order
	entered  map[[2]string]time.Time     // by key and id
	stuck    bool                        // no progress can be stored
}

type job struct {
	timetable.Ref
	tick, at time.Time
	data     string
}

// setting is an answered PUT, or with zero times a DELETE.
type setting struct {
	at    time.Time
	times timetable.Times
	data  string
}

func newEnvironment(seed uint64) *environment {
	return &environment{
		rng: rand.New(rand.NewPCG(seed, 1)), stored: map[timetable.Ref]Schedule{}, full: map[string]bool{},
		settings: map[timetable.Ref][]setting{}, entered: map[[2]string]time.Time{},
	}
}

func (w *environment) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *environment) draw(n int) (v int) {
	w.locked(func() { v = w.rng.IntN(n) })
	return v
}

func (w *environment) put(s Schedule) {
	w.locked(func() {
		var old *Schedule
		if found, ok := w.stored[s.Ref]; ok {
			old = &found
		}
		if next, changed := s.replacing(old, wallClock()); changed {
			w.storeLocked(*next)
		}
		w.settings[s.Ref] = append(w.settings[s.Ref], setting{wallClock(), s.Times, string(s.Data)})
	})
}

func (w *environment) delete(ref timetable.Ref) {
	w.locked(func() {
		delete(w.stored, ref)
		w.settings[ref] = append(w.settings[ref], setting{at: wallClock()})
	})
}

func (w *environment) storeLocked(s Schedule) {
	w.seq++
	s.revision = w.seq
	w.stored[s.Ref] = s
}

// leader is one agent's connection to the environment, and its [Source].
type leader struct {
	*environment
	killed chan struct{}
	cursor uint64
	stop   func() // kills it, and waits
}

// request runs f at the server. The request or its answer may be lost.
func (l *leader) request(f func() error) (err error) {
	travel := func() bool {
		select {
		case <-l.killed:
			return false
		case <-time.After(time.Duration(1+l.draw(20_000)) * time.Microsecond):
			return !l.lossy || l.draw(30) > 0
		}
	}
	if !travel() {
		return wire.ErrOutcomeUnknown
	}
	l.locked(func() { err = f() })
	if !travel() {
		return wire.ErrOutcomeUnknown
	}
	return err
}

func (l *leader) Rewind() { l.cursor = 0 }

func (l *leader) Changes(_ context.Context, _ *config.Queue, note func(Hint)) (int, error) {
	var all []Schedule
	if err := l.request(func() error { all = slices.Collect(maps.Values(l.stored)); return nil }); err != nil {
		return 0, err
	}
	slices.SortFunc(all, func(a, b Schedule) int { return int(a.revision) - int(b.revision) })
	for _, s := range all {
		if s.revision > l.cursor {
			l.cursor = s.revision
			note(s.hint())
		}
	}
	return len(all), nil
}

func (l *leader) Get(_ context.Context, ref timetable.Ref) (found *Schedule, err error) {
	err = l.request(func() error {
		if s, ok := l.stored[ref]; ok {
			found = &s
		}
		return nil
	})
	return found, err
}

func (l *leader) Advance(_ context.Context, s *Schedule) error {
	return l.request(func() error {
		switch {
		case l.stuck:
			return wire.ErrStoreFull
		case l.stored[s.Ref].revision != s.revision:
			return wire.ErrConflict
		}
		l.storeLocked(*s)
		s.revision = l.seq
		return nil
	})
}

func (l *leader) publish(_ context.Context, _ *config.Queue, s *Schedule, id string) error {
	err := l.request(func() error {
		if l.full[s.Key] {
			return fmt.Errorf("%w: the queue is full", ErrRefused)
		}
		if first, ok := l.entered[[2]string{s.Key, id}]; ok && time.Since(first) < simulatedWindow && !l.forgets {
			return nil
		}
		tick, err := time.Parse(time.RFC3339Nano, strings.TrimPrefix(id, s.Name+"@"))
		l.entered[[2]string{s.Key, id}] = time.Now()
		l.jobs = append(l.jobs, job{s.Ref, tick, wallClock(), string(s.Data)})
		return err
	})
	if errors.Is(err, ErrRefused) {
		time.Sleep(time.Second) // a publisher asks for room first
	}
	return err
}

func (l *leader) unfinished(_ context.Context, _ *config.Queue, key, id string) (busy bool, err error) {
	err = l.request(func() error {
		at, ok := l.entered[[2]string{key, id}]
		busy = ok && time.Since(at) < l.runTime
		return nil
	})
	return busy, err
}

// lead starts a runner of an agent that has been up since a time.
func (w *environment) lead(started time.Time) *leader {
	l := &leader{environment: w, killed: make(chan struct{})}
	r := &Runner{
		Definition: func() (config.Queue, bool) { return config.Queue{Name: "q", DedupWindow: simulatedWindow}, true },
		Open:       func() Source { return l }, Publish: l.publish, Unfinished: l.unfinished, Warn: func(string, ...any) {}, Started: started,
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	l.stop = func() {
		close(l.killed)
		cancel()
		running.Wait()
	}
	return l
}

func (w *environment) pause(maxRefs time.Duration) {
	time.Sleep(time.Duration(1 + w.draw(int(maxRefs))))
}

// simulate changes schedules and leaders at random for a few minutes, and returns the broken promises.
func simulate(seed uint64, forgets bool) []string {
	w, began := newEnvironment(seed), time.Now()
	w.lossy, w.forgets = true, forgets
	current := w.lead(began)
	for range 150 {
		ref := timetable.Ref{Key: fmt.Sprint("tenant-", w.draw(2)), Name: fmt.Sprint("s", w.draw(3))}
		s := Schedule{Ref: ref, Times: timetable.Spread(time.Duration(1+w.draw(3))*time.Second, ref), Data: fmt.Append(nil, w.draw(1000))}
		switch step := w.draw(10); {
		case step < 5: // a deploy sets the same times again
			w.locked(func() {
				if old, ok := w.stored[ref]; ok {
					s.Times = old.Times
				}
			})
			w.put(s)
		case step < 6:
			w.put(s)
		case step < 7:
			w.delete(ref)
		case step < 9:
			current.stop()
			w.pause(time.Second)
			current = w.lead(began)
		default: // the old leader does not know that it was replaced
			old := current
			current = w.lead(began)
			w.pause(3 * time.Second)
			old.stop()
		}
		w.pause(3 * time.Second)
	}
	end := wallClock()
	time.Sleep(settleTime)
	current.stop()
	return w.checkGuarantees(end)
}

// settleTime is how late a tick can be in the simulation. One that is still waiting when its times change is dropped.
const settleTime = 14 * time.Second

// checkGuarantees compares the jobs with what callers were told.
func (w *environment) checkGuarantees(end time.Time) (broken []string) {
	count := map[job]int{}
	for _, j := range w.jobs {
		if count[job{Ref: j.Ref, tick: j.tick}]++; count[job{Ref: j.Ref, tick: j.tick}] > 1 {
			broken = append(broken, fmt.Sprintf("doubled: %+v", j))
		}
		settings := w.settings[j.Ref]
		from := slices.IndexFunc(settings, func(s setting) bool { return s.at.After(j.tick) })
		if from < 0 {
			from = len(settings)
		}
		switch {
		case j.at.Before(j.tick):
			broken = append(broken, fmt.Sprintf("early: %+v", j))
		case from == 0 || !settings[from-1].times.Next(j.tick.Add(-1)).Equal(j.tick):
			broken = append(broken, fmt.Sprintf("no tick of the times in force: %+v", j))
		case !slices.ContainsFunc(settings[from-1:], func(s setting) bool { return s.data == j.data && !s.at.After(j.at) }):
			broken = append(broken, fmt.Sprintf("stale payload: %+v", j))
		}
	}
	for ref, settings := range w.settings {
		for i, s := range settings {
			until := end
			if n := slices.IndexFunc(settings[i:], func(later setting) bool { return later.times != s.times }); n >= 0 {
				until = settings[i+n].at.Add(-settleTime)
			}
			for tick := s.times.Next(s.at); !tick.IsZero() && tick.Before(until); tick = s.times.Next(tick) {
				if count[job{Ref: ref, tick: tick}] == 0 {
					broken = append(broken, fmt.Sprintf("lost: %v at %v", ref, tick))
				}
			}
		}
	}
	if len(w.jobs) < 300 {
		broken = append(broken, fmt.Sprintf("only %d jobs", len(w.jobs)))
	}
	return broken
}

func TestEachTickPublishesOnceWhateverHappens(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if broken := simulate(seed, false); len(broken) > 0 {
					t.Errorf("%d promises are broken, such as:\n%s", len(broken), strings.Join(broken[:min(len(broken), 5)], "\n"))
				}
			})
		})
	}
}

func TestTheSimulationSeesDoubledTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if broken := simulate(0, true); !strings.Contains(strings.Join(broken, "\n"), "doubled") {
			t.Errorf("a queue that suppresses no duplicates breaks only %q", broken)
		}
	})
}

func every(key, name string, d time.Duration) Schedule {
	return Schedule{Key: key, Name: name, Times: timetable.Times{Every: d}}
}

func TestRefusedTicksDelayNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newEnvironment(1)
		w.full["whale"] = true
		for i := range 500 {
			w.put(every("whale", fmt.Sprint(i), 2*time.Second))
		}
		w.put(every("small", "s", 2*time.Second))
		l := w.lead(time.Now())
		time.Sleep(21 * time.Second)
		l.stop()
		for _, j := range w.jobs {
			if late := j.at.Sub(j.tick); late > 60*time.Millisecond {
				t.Errorf("%+v is %v late", j, late)
			}
		}
		if p := w.stored[timetable.Ref{Key: "whale", Name: "0"}].Progress; len(w.jobs) != 10 || !strings.Contains(p.Error, "full") {
			t.Errorf("%d jobs, want 10; the progress of a refused schedule is %+v", len(w.jobs), p)
		}
	})
}

// Without its own memory, the leader would publish the tick again once the queue has forgotten its id.
func TestProgressThatCannotBeStoredDoublesNoTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newEnvironment(1), every("acme", "hourly", time.Hour)
		w.stuck = true
		w.put(s)
		l := w.lead(time.Now())
		time.Sleep(time.Hour + 5*simulatedWindow)
		w.locked(func() { w.stuck = false })
		time.Sleep(2 * time.Minute)
		l.stop()
		if len(w.jobs) != 1 || !w.stored[s.Ref].Progress.Last.Equal(w.jobs[0].tick) {
			t.Errorf("jobs %+v, progress %+v", w.jobs, w.stored[s.Ref].Progress)
		}
	})
}

func TestJobsDoNotOverlapAfterAnUnrecordedTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, began := newEnvironment(1), every("acme", "sync", time.Minute), wallClock()
		w.runTime, w.stuck, s.SkipWhileUnfinished = 270*time.Second, true, true
		w.put(s)
		l := w.lead(began)
		time.Sleep(61 * time.Second)
		l.stop() // after it has published the first tick, which it could not record
		time.Sleep(2 * time.Minute)
		w.stuck = false
		l = w.lead(time.Now())
		time.Sleep(9 * time.Minute)
		l.stop()
		var minutes []float64
		for _, j := range w.jobs {
			minutes = append(minutes, j.tick.Sub(began).Minutes())
		}
		if want := []float64{1, 6, 11}; !slices.Equal(minutes, want) {
			t.Errorf("jobs at the minutes %v, want %v", minutes, want)
		}
	})
}
