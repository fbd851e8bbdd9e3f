package queue

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// forecastOf looks a waiting job up as the tracker does.
func (s *stream) forecastOf(m *Message) *api.Job {
	s.fill()
	ahead := 0
	for _, other := range s.messages {
		if other.Line == m.Line && other.Seq < m.Seq && s.q.Ready(s.now, other.Seq) {
			ahead++
		}
	}
	at := AddressOf(&s.q.def, m.Line)
	job := &api.Job{Seq: m.Seq, Key: at.Key, Priority: at.Level, Ahead: new(min(ahead, api.MaxJobsAhead))}
	job.HeldBack = cmp.Or(s.q.Locks().HeldBack(m), s.q.HeldBackFor(s.now, m.Seq, m.Line))
	s.q.Forecast(s.now, job)
	return job
}

func (s *stream) newest() *Message { return s.messages[len(s.messages)-1] }

func (s *stream) publishWithLock(line, lock string) *Message {
	m := s.store(line)
	m.Lock = lock
	s.q.Stored(line, m.Mark(), "")
	return m
}

// warmUp runs enough jobs of one second each for the queue to predict times.
func (s *stream) warmUp() {
	for range minEndedJobs {
		s.publish("p0.warm")
		got := s.next(1)
		s.now = s.now.Add(time.Second)
		s.ack(got)
	}
}

// wantPlaces compares the place of each waiting job with the order in which the jobs then start.
func (s *stream) wantPlaces(tolerance int) {
	s.t.Helper()
	places := map[uint64]int{}
	for _, m := range s.messages {
		if s.q.Waits(m.Seq) {
			places[m.Seq] = *s.forecastOf(m).Place
		}
	}
	for actual, job := range s.next(len(places)) {
		if place := places[job.Seq]; max(place-actual, actual-place) > tolerance {
			s.t.Fatalf("job %d of %s had the place %d, but %d jobs started before it", job.Seq, job.Line, place, actual)
		}
	}
}

// Only the order within the job's last round is guessed, so each other tenant can shift the place by one job at most.
func TestPlaceFollowsTheOrderOfStarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		def, tenants := fair(2), rapid.IntRange(1, 5).Draw(t, "tenants")
		def.FairShare.Weights = map[string]config.Weight{}
		for i := range tenants {
			def.FairShare.Weights[fmt.Sprint("t", i)] = config.Weight(1000 * rapid.IntRange(1, 4).Draw(t, "weight"))
		}
		s := newStream(t, def)
		for range rapid.IntRange(1, 12).Draw(t, "bursts") {
			line := fmt.Sprintf("p%d.t%d", rapid.IntRange(0, 1).Draw(t, "level"), rapid.IntRange(0, tenants-1).Draw(t, "tenant"))
			s.publish(repeat(rapid.IntRange(1, 20).Draw(t, "jobs"), line)...)
			s.ack(s.next(rapid.IntRange(0, 3).Draw(t, "starts")))
		}
		s.wantPlaces(tenants - 1)
	})
}

func TestUsersWithOneJobEachHaveDifferentPlaces(t *testing.T) {
	for name, def := range map[string]config.Queue{"fair share": fair(1), "arrival order": {}, "arrival order with plans": {ConcurrencyPerKey: 5}} {
		for _, users := range []int{27, 200} {
			t.Run(fmt.Sprint(name, "/", users), func(t *testing.T) {
				s := newStream(t, def)
				for i := range users {
					s.publish(fmt.Sprint("p0.user", i))
				}
				s.next(2)
				tolerance := 0
				if users > listedShares && def.FairShare.Enabled {
					tolerance = listedShares // the listed tenants need not be typical of the rest
				}
				s.wantPlaces(tolerance)
			})
		}
	}
}

func TestJobsThatCannotRunHaveNoPlaceAndDoNotCount(t *testing.T) {
	s := newStream(t, fair(2))
	s.warmUp()
	s.publishWithLock("p0.holder", "file")
	s.next(1)
	s.publish(repeat(50, "p0.paused")...)
	paused := s.newest()
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "paused"}}})
	s.publish("p0.free") // it has the next turn, so the queue has not tried to start the locked jobs
	var blocked *Message
	for range 50 {
		blocked = s.publishWithLock("p0.locked", "file")
	}
	s.publish("p1.mine")
	if got := s.forecastOf(s.newest()); *got.Place != 1 {
		t.Errorf("the place is %d, want 1", *got.Place)
	}
	for _, m := range []*Message{paused, blocked} {
		if got := s.forecastOf(m); got.Place != nil || !got.ExpectedAt.IsZero() {
			t.Errorf("the job of %s has the place %d and the time %v", m.Line, *got.Place, got.ExpectedAt)
		}
	}
}

func TestAStartIsPredictedOnceEnoughJobsHaveEnded(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(minEndedJobs+api.MaxJobsAhead, "p0.a")...)
	last := s.newest()
	for ended := range minEndedJobs + 1 {
		got := s.forecastOf(last)
		if got.ExpectedAt.IsZero() != (ended < minEndedJobs) || got.AtLeast != (ended < minEndedJobs) {
			t.Fatalf("after %d jobs: expected at %v, at least %v", ended, got.ExpectedAt, got.AtLeast)
		}
		running := s.next(1)
		s.now = s.now.Add(time.Second)
		s.ack(running)
	}
	if wait := s.forecastOf(last).ExpectedAt.Sub(s.now); wait < 990*time.Second || wait > 1010*time.Second {
		t.Errorf("999 jobs of one second take %v", wait)
	}
}

func TestAStartIsNeverPredictedBeforeTheLimitsAllowIt(t *testing.T) {
	perMinute, costPerMinute := config.Rate{Starts: 1, Per: time.Minute}, config.CostRate{Cost: 1, Per: time.Minute}
	for name, change := range map[string]func(*stream, *config.Queue){
		"the tenant's rate": func(_ *stream, def *config.Queue) { def.Plans = map[string]config.Plan{"default": {Rate: perMinute}} },
		"the tenant's budget": func(_ *stream, def *config.Queue) {
			def.Plans = map[string]config.Plan{"default": {CostRate: costPerMinute}}
		},
		"the queue's rate":   func(_ *stream, def *config.Queue) { def.Limits.Rate, def.Limits.Burst = perMinute, 1 },
		"the queue's budget": func(_ *stream, def *config.Queue) { def.Limits.CostRate = costPerMinute },
		"a snooze":           func(s *stream, _ *config.Queue) { s.q.accounts.snoozeQueue(10 * time.Minute) },
	} {
		s := newStream(t, fair(1))
		def := s.q.def
		s.warmUp()
		change(s, &def)
		s.q.Reload(s.now, def)
		s.publish(repeat(10, "p0.a")...)
		s.ack(s.next(1))
		last := s.newest()
		expected := s.forecastOf(last).ExpectedAt
		for turn := 0; s.q.Waits(last.Seq); turn = testloop.Next(turn) {
			s.now = s.q.Due(s.now)
			s.ack(s.next(10))
		}
		if late := expected.Sub(s.now); late < 0 || late > time.Second {
			t.Errorf("%s: the job started %v before the prediction", name, late)
		}
	}
}

func TestABacklogIsNotTakenForALastingFlood(t *testing.T) {
	for name, ahead := range map[string]func(*stream){
		"urgent jobs": func(s *stream) { s.publish(repeat(100, "p0.flood")...) },
		"many tenants": func(s *stream) {
			for i := range 80 {
				s.publish(fmt.Sprint("p1.user", i))
			}
			s.publish(repeat(20, "p1.mine")...)
		},
	} {
		s := newStream(t, fair(2))
		s.warmUp()
		s.now = s.now.Add(10 * time.Minute)
		s.q.Due(s.now)
		ahead(s)
		s.publish("p1.mine")
		if wait := s.forecastOf(s.newest()).ExpectedAt.Sub(s.now); wait < 95*time.Second || wait > 110*time.Second {
			t.Errorf("%s: 100 jobs of one second take %v", name, wait)
		}
	}
}

func TestOtherLevelsDoNotShiftAPlaceInOrderOfArrival(t *testing.T) {
	for _, older := range []int{0, 99} {
		s := newStream(t, config.Queue{Levels: 2})
		s.publish(repeat(1000, "p1.low")...)
		s.publish(repeat(older, "p0.other")...)
		s.publish("p0.mine")
		mine := s.newest()
		s.publish(repeat(100, "p0.other")...)
		s.publish(repeat(1000, "p1.low")...)
		if got := *s.forecastOf(mine).Place; got != older {
			t.Errorf("the place is %d, want %d", got, older)
		}
	}
}

func TestATenantsUrgentJobsUseUpItsRateFirst(t *testing.T) {
	s := newStream(t, fair(2))
	s.warmUp()
	def := s.q.def
	def.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Minute}}}
	s.q.Reload(s.now, def)
	s.publish(append(repeat(9, "p0.a"), "p1.a")...)
	if wait := s.forecastOf(s.newest()).ExpectedAt.Sub(s.now); wait < 9*time.Minute || wait > 10*time.Minute {
		t.Errorf("the tenth start comes after %v", wait)
	}
}

func TestSnoozesAreNoEndedJobs(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a")
	for range minEndedJobs {
		s.settle(s.next(1)[0], Snooze, 0)
	}
	if got := s.forecastOf(s.newest()); got.Place == nil || !got.ExpectedAt.IsZero() {
		t.Errorf("place %v, expected at %v", got.Place, got.ExpectedAt)
	}
}

// forecastWorkload has 200 bursty tenants with weights from 1 to 10, two levels, 32 slots and a load of 90 %.
type forecastWorkload struct {
	*stream
	random  *rand.Rand
	running []timedJob // by ascending end
	asked   map[uint64]time.Duration
	factors []float64 // by how much each estimate was wrong
}

type timedJob struct {
	Taken
	end time.Time
}

const (
	forecastSlots       = 32
	forecastMeanSeconds = 10
	forecastMeanBurst   = 20
)

// run publishes for the given time, and asks for a forecast at each publish.
func (w *forecastWorkload) run(length time.Duration) {
	const burstsPerSecond = 0.9 * forecastSlots / forecastMeanSeconds / forecastMeanBurst
	for next := w.now; w.now.Sub(start) < length; {
		if len(w.running) > 0 && w.running[0].end.Before(next) {
			w.now = w.running[0].end
			w.ack([]Taken{w.running[0].Taken})
			w.running = w.running[1:]
			w.fillSlots()
			continue
		}
		w.now, next = next, next.Add(time.Duration(w.random.ExpFloat64()/burstsPerSecond*float64(time.Second)))
		w.messages = slices.DeleteFunc(w.messages, func(m *Message) bool { return w.q.state.Finished.Has(m.Seq) })
		line := fmt.Sprintf("p%d.t%d", min(w.random.IntN(10), 1), w.random.IntN(200))
		for range 1 + int(w.random.ExpFloat64()*(forecastMeanBurst-0.5)) {
			w.publish(line)
			if w.fillSlots(); !w.q.Waits(w.last) {
				continue
			}
			if at := w.forecastOf(w.newest()).ExpectedAt; !at.IsZero() {
				w.asked[w.last] = at.Sub(w.now)
			}
		}
	}
}

func (w *forecastWorkload) fillSlots() {
	const sigma = 1.5
	for _, job := range w.next(forecastSlots - len(w.running)) {
		seconds := forecastMeanSeconds * math.Exp(sigma*w.random.NormFloat64()-sigma*sigma/2)
		w.running = append(w.running, timedJob{job, w.now.Add(time.Duration(seconds * float64(time.Second)))})
		if predicted, waited := w.asked[job.Seq], w.now.Sub(job.Stored); predicted > 0 && waited >= 5*time.Second {
			w.factors = append(w.factors, max(float64(predicted)/float64(waited), float64(waited)/float64(predicted)))
		}
	}
	slices.SortFunc(w.running, func(a, b timedJob) int { return a.end.Compare(b.end) })
}

func TestMostForecastsAreWithinAFactorOfTwo(t *testing.T) {
	longtest.Only(t)
	for name, c := range map[string]struct {
		change func(*config.Queue)
		least  float64
	}{
		"shares by turns":      {func(*config.Queue) {}, 0.7},
		"shares by time":       {func(def *config.Queue) { def.FairShare.By = config.ShareByTime }, 0.5},
		"arrival order":        {func(def *config.Queue) { def.FairShare = config.FairShare{} }, 0.7},
		"plans with in_flight": {func(def *config.Queue) { def.ConcurrencyPerKey = 4 }, 0.6},
	} {
		var factors []float64
		for seed := range uint64(3) { // an hour has few bursts, so a single seed's share varies by ten points
			def := fair(2)
			def.FairShare.Weights = map[string]config.Weight{}
			for i := range 200 {
				def.FairShare.Weights[fmt.Sprint("t", i)] = config.Weight(1000 * (1 + i%10))
			}
			c.change(&def)
			w := &forecastWorkload{stream: newStream(t, def), random: rand.New(rand.NewPCG(seed, 59)), asked: map[uint64]time.Duration{}}
			w.run(time.Hour)
			factors = append(factors, w.factors...)
		}
		slices.Sort(factors)
		within, _ := slices.BinarySearch(factors, 2)
		share := float64(within) / float64(len(factors))
		t.Logf("%s: %.0f %% of %d within a factor of two, median factor %.2f", name, 100*share, len(factors), factors[len(factors)/2])
		if share < c.least {
			t.Errorf("%s: want at least %.0f %%", name, 100*c.least)
		}
	}
}

func TestAPlaceCountsPooledTenants(t *testing.T) {
	const tenants = 200
	for _, fairShare := range []bool{true, false} {
		def := fair(1)
		def.FairShare.Enabled, def.ConcurrencyPerKey = fairShare, 1
		s := newStream(t, def)
		s.q.pooled.threshold = 0
		for i := range tenants + 1 {
			s.publish(fmt.Sprint("p0.user", i))
		}
		job := &api.Job{Seq: s.last, Key: fmt.Sprint("user", tenants), Ahead: new(0)}
		if s.q.Forecast(s.now, job); *job.Place != tenants || len(s.q.pooled.byKey) < tenants/2 || s.q.Footprint().Tenants != tenants+1 {
			t.Errorf("with fair shares %t, the place is %d behind %d pooled tenants", fairShare, *job.Place, len(s.q.pooled.byKey))
		}
	}
}
