//go:build long

package behaviour

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// slots is what is in the hands of apps, and how long a free slot stays so.
type slots struct {
	mu     sync.Mutex
	total  int
	now    int
	most   int
	keys   *harness.KeyCount
	begun  int
	free   []time.Duration // since when, the first that was freed first
	refill []time.Duration // how long each was free
}

func (s *slots) begin(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys.Add(key, 1)
	s.now++
	s.most = max(s.most, s.now)
	if s.begun++; s.begun > s.total && len(s.free) > 0 {
		s.refill = append(s.refill, harness.Uptime()-s.free[0])
		s.free = s.free[1:]
	}
}

func (s *slots) end(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys.Add(key, -1)
	s.now--
	s.free = append(s.free, harness.Uptime())
}

func (s *slots) running() (now, finished int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now, s.begun - s.now
}

// work handles messages one at a time until stop is closed. Now and then the app dies with a message in its hands.
func (s *slots) work(a *harness.Agent, random *rand.Rand, stop <-chan struct{}) {
	app := a.App("main")
	for {
		select {
		case <-stop:
			return
		default:
		}
		app.Query = "&session=connection"
		got, err := app.TryPull(1, time.Second)
		if err != nil {
			return
		}
		for _, d := range got {
			s.begin(d.Key)
			time.Sleep(200*time.Millisecond + time.Duration(random.Int64N(int64(200*time.Millisecond)))) // the handler's work
			s.end(d.Key)
			if random.IntN(20) == 0 {
				app.Client.CloseIdleConnections()
				app = a.App("main")
				continue
			}
			app.Ack(d)
		}
	}
}

// Twenty at once over three agents with 200 handlers, whose apps die now and then: never one more, and a slot that gets free is soon taken.
// Beside it each tenant has what its plan, or the cap for all, allows it.
func TestLimitsOverAgents(t *testing.T) {
	harness.Slow(t)
	const total = 20
	for name, c := range map[string]struct {
		queue string
		keys  map[string]int    // what each may have at once; 0 is any number
		plans map[string]string // that publishers name
	}{
		"in total": {"limits: {in_flight: 20}", map[string]int{"a": 0, "b": 0}, nil},
		"in total and by plan": {
			"priority_levels: 2, fair_share: {weights: {free2: 3}}, limits: {in_flight: 20}, concurrency_per_key: 3," +
				" plans: {default: {weight: 2}, free: {in_flight: 2}, premium: {in_flight: 10, weight: 5}}, tenants: {filed: premium, free1: free, free2: free}",
			map[string]int{"filed": 10, "named": 10, "free1": 2, "free2": 2, "other": 3, "another": 3}, map[string]string{"named": "premium"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) {
				server := harness.StartNATS(t)
				var agents []*harness.Agent
				for i := range 3 {
					agents = append(agents, harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent", i), NATS: server.URL, YAML: fmt.Sprintf(`
queues: [{name: jobs, retry: {max_attempts: 0}, %s}]
capsules: [{name: main, queues: [jobs], concurrency: 100}]
`, c.queue)}))
				}
				for key := range c.keys {
					all := harness.BatchJobs(600, key, harness.BatchJob{Key: key, Plan: c.plans[key]})
					for i := range all {
						if i%2 == 1 && len(c.keys) > 2 {
							all[i].Priority = 1
						}
					}
					agents[0].Batch("jobs", all...)
				}
				s, stop := &slots{total: total, keys: harness.NewKeyCount()}, make(chan struct{})
				var apps sync.WaitGroup
				for i := range 200 {
					apps.Go(func() { s.work(agents[i%3], rand.New(rand.NewPCG(1, uint64(i))), stop) })
				}
				harness.Eventually(t, "400 are done", harness.Timeout, func() bool { _, done := s.running(); return done >= 400 })
				harness.Eventually(t, "all slots are taken, although apps have died", harness.Timeout, func() bool { now, _ := s.running(); return now == total })
				close(stop)
				apps.Wait()
				harness.Equal(t, "the most at once", s.most, total)
				for key, most := range c.keys {
					if got := s.keys.Most[key]; most > 0 && got > most {
						t.Errorf("%s has had %d at once, and may have %d", key, got, most)
					}
				}
				slices.Sort(s.refill)
				n := len(s.refill)
				half, most := s.refill[n/2], s.refill[n*9/10]
				t.Logf("a free slot was taken after %v, 9 of 10 after %v, all after %v", half, most, s.refill[n-1])
				if half > 100*time.Millisecond || most > max(10*half, 100*time.Millisecond) { // on a busy machine all of them take longer
					t.Error("that is too long")
				}
			})
		})
	}
}

// A plan that a publisher names, another file and another level act on what waits already; a killed leader takes no plan with it.
func TestPlansAreLive(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		const plans = "plans: {default: {in_flight: 1}"
		file := "\nqueues: [{name: jobs, fair_share: true, ack_wait: 5s, " + plans + ", premium: {in_flight: 3}}}]\ncapsules: [{name: main, queues: [jobs], concurrency: 100}]\n"
		first, second := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: file}), harness.StartAgent(t, harness.Settings{ID: "second", NATS: server.URL, YAML: file})
		first.Batch("jobs", harness.BatchJobs(20, "m", harness.BatchJob{Key: "acme"})...)
		app := second.App("main")
		more := func(what string, want int) {
			t.Helper()
			app.Hold(want)
			harness.Equal(t, what+": messages beyond the limit", len(app.Pull(20, 300*time.Millisecond)), 0)
		}
		more("the default plan", 1)
		if _, complaint, code := harness.Command(t, first, "publish", "jobs", "--key", "acme", "--plan", "premium", "m"); code != 0 {
			t.Fatal(complaint)
		}
		more("named by a publisher", 2)
		if table, _, _ := harness.Command(t, second, "queues", "jobs"); !strings.Contains(table, "\nacme has 18 jobs waiting: 3 of 3 in flight\n") {
			t.Errorf("it is not said why work waits:\n%s", table)
		}
		harness.Eventually(t, "a pull has heard that there is nothing", harness.Timeout, func() bool { // on a busy machine the leader may answer none in time
			harness.Equal(t, "messages beyond the limit", len(app.Pull(20, 0)), 0)
			return strings.Contains(second.CapsuleQueue().Why, "held back by a limit")
		})
		second.AwaitIdleReason("held back by a limit", "acme has 18 jobs waiting: 3 of 3 in flight")
		_, complaint, code := harness.Command(t, first, "publish", "jobs", "--key", "acme", "--plan", "gold", "m")
		if code == 0 || !strings.Contains(complaint, "default, premium") {
			t.Errorf("a plan that there is not: exit code %d, %s", code, complaint)
		}
		first.Kill()
		harness.Eventually(t, "another leader knows the plan", harness.Timeout, func() bool {
			keys := second.Queue("jobs").Keys
			return len(keys) == 1 && keys[0].Plan == "premium"
		})
		harness.Equal(t, "messages beyond the limit with another leader", len(app.Pull(20, 300*time.Millisecond)), 0)
		second.Reload(plans, "revision: 1, tenants: {acme: default}, plans: {default: {in_flight: 5}", "reloaded")
		more("by the file", 2)
	})
}

// A hundred a minute, ten of them at once after a pause: never more in any stretch of time, also when the leader is killed, and never much
// less. Other tenants do not notice.
func TestARateHoldsAcrossAKilledLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const rate, burst, late = 100, 10, 2 * time.Second // late: what has started can reach its app later than the next one
	server := harness.StartNATS(t)
	agents := map[string]*harness.Agent{}
	for _, id := range []string{"one", "two", "three"} {
		agents[id] = harness.StartAgent(t, harness.Settings{ID: id, NATS: server.URL, YAML: `
queues: [{name: jobs, fair_share: true, ack_wait: 5s, plans: {free: {rate: 100/m, burst: 10}}, tenants: {slow: free}}]
capsules: [{name: main, queues: [jobs], concurrency: 100}]
`})
	}
	agents["one"].Batch("jobs", harness.BatchJobs(200, "m", harness.BatchJob{Key: "slow"})...)
	agents["one"].Batch("jobs", harness.BatchJobs(1000, "m", harness.BatchJob{Key: "other"})...)
	var mu sync.Mutex
	var starts []time.Time
	count, stop := harness.NewKeyCount(), make(chan struct{})
	var apps sync.WaitGroup
	for _, a := range agents {
		for range 4 {
			apps.Go(func() {
				count.Work(a, stop, func(key string) time.Duration {
					if key == "slow" {
						mu.Lock()
						defer mu.Unlock()
						starts = append(starts, time.Now())
					}
					return 10 * time.Millisecond
				})
			})
		}
	}
	began := time.Now()
	started := func(n int) func() bool {
		return func() bool { mu.Lock(); defer mu.Unlock(); return len(starts) >= n }
	}
	harness.Eventually(t, "some have started", harness.Timeout, started(5))
	agents[agents["one"].Queue("jobs").Leader].Kill()
	harness.Eventually(t, "others are done", harness.Timeout, func() bool { return strings.Count(strings.Join(count.Finished(), " "), "other") >= 1000 })
	harness.Eventually(t, "more have started", harness.Timeout, started(20))
	took := time.Since(began)
	close(stop)
	apps.Wait()
	for i := range starts {
		for j := i; j < len(starts); j++ {
			if most := burst + int(rate*(starts[j].Sub(starts[i])+late)/time.Minute); j-i+1 > most {
				t.Fatalf("%d have started in %v", j-i+1, starts[j].Sub(starts[i]))
			}
		}
	}
	if took > harness.TimeLimit(20*time.Second) {
		t.Errorf("20 have started in %v", took)
	}
}
