//go:build long

package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Shares of worker time are measured inside the handlers, after a warm-up. That needs a quiet machine: the leader also charges a job for
// its way to the handler and back, which must be short against 10 ms.
const (
	shareWarmUp = 2 * time.Second
	shareSpan   = 20 * time.Second
)

// shareFixture is two agents with a queue that shares time. A job's payload is how long it takes.
type shareFixture struct {
	t      *testing.T
	server *harness.NATSServer
	agents []*harness.Agent // the leader first
	hangs  atomic.Bool      // the jobs of tenant a
	ended  func(key string)

	mu   sync.Mutex
	runs []*handlerRun
}

type handlerRun struct {
	key                  string
	stored, began, ended time.Time
}

func newShareFixture(t *testing.T) *shareFixture {
	r := &shareFixture{t: t, server: harness.StartNATS(t), ended: func(string) {}}
	for _, id := range []string{"first", "second"} {
		a := harness.StartAgent(t, harness.Settings{ID: id, NATS: r.server.URL, YAML: `
queues: [{name: q, fair_share: {by: time, weights: {heavy: 3}}}]
capsules: [{name: main, queues: [q], concurrency: 64}]
`})
		harness.Equal(t, "the leader", a.Queue("q").Leader, "first")
		r.agents = append(r.agents, a)
	}
	return r
}

// backlog publishes jobs that take from half to one and a half times a mean.
func (r *shareFixture) backlog(key string, n int, mean time.Duration) {
	random := rand.New(rand.NewPCG(harness.Seed(), uint64(key[len(key)-1])))
	r.server.Flood(n, func(int) string { return "fl.q.q.d." + key }, func(int) string {
		return (mean/2 + time.Duration(random.Int64N(int64(mean)))).String()
	})
}

// work starts so many handlers at each agent.
func (r *shareFixture) work(handlers ...int) {
	var workers sync.WaitGroup
	r.t.Cleanup(workers.Wait)
	for i, n := range handlers {
		if n == 0 {
			continue
		}
		workers.Go(func() {
			c := harness.ClientOf(r.agents[i].Socket)
			defer c.Close()
			if err := c.Work(r.t.Context(), "main", n, r.handle); err != nil {
				r.t.Error(err)
			}
		})
	}
}

func (r *shareFixture) handle(_ context.Context, m *client.Message) error {
	d, err := time.ParseDuration(string(m.Data))
	if m.Key == "a" && r.hangs.Load() {
		d = time.Hour
	}
	run := &handlerRun{key: m.Key, stored: m.EnqueuedAt, began: time.Now(), ended: time.Now().Add(d)}
	r.mu.Lock()
	r.runs = append(r.runs, run)
	r.mu.Unlock()
	select {
	case <-time.After(d):
	case <-r.t.Context().Done():
		return nil
	}
	r.mu.Lock()
	run.ended = time.Now()
	r.mu.Unlock()
	r.ended(m.Key)
	return err
}

// measure returns the runs within the measured span, cut to it.
func (r *shareFixture) measure(warmUp time.Duration) (runs []handlerRun) {
	from := time.Now().Add(warmUp)
	time.Sleep(warmUp + shareSpan)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, run := range r.runs {
		cut := *run
		cut.began = slices.MaxFunc([]time.Time{run.began, from}, time.Time.Compare)
		cut.ended = slices.MinFunc([]time.Time{run.ended, from.Add(shareSpan)}, time.Time.Compare)
		if cut.ended.After(cut.began) {
			runs = append(runs, cut)
		}
	}
	return runs
}

// share checks the percentage of the tenants whose keys have a prefix.
func (r *shareFixture) share(prefix string, least, most float64) {
	var own, all float64
	for _, run := range r.measure(shareWarmUp) {
		d := run.ended.Sub(run.began).Seconds()
		if all += d; strings.HasPrefix(run.key, prefix) {
			own += d
		}
	}
	for _, k := range r.agents[1].Queue("q").Busiest {
		r.t.Logf("the leader counts %.1f s for %d jobs of %s", k.Usage.WorkerSeconds, k.Usage.Started, k.Key)
	}
	r.wantBetween("percent of worker time for "+prefix, 100*own/all, least, most)
}

func (r *shareFixture) wantBetween(what string, got, least, most float64) {
	r.t.Logf("%s: %.1f", what, got)
	if ok := got >= least && got <= most; !ok {
		r.t.Errorf("want %v to %v", least, most)
	}
}

// slowAndQuick gives tenant a jobs of a second, and another one jobs of 10 ms.
func slowAndQuick(t *testing.T, other string) *shareFixture {
	harness.BenchmarkOnly(t)
	r := newShareFixture(t)
	r.backlog("a", 500, time.Second)
	r.backlog(other, 30_000, 10*time.Millisecond)
	return r
}

func TestTimeShareOfSlowJobs(t *testing.T) {
	r := slowAndQuick(t, "b")
	r.work(8, 8)
	r.share("a", 45, 58)
}

func TestTimeShareAcrossAChangeOfLeader(t *testing.T) {
	r := slowAndQuick(t, "b")
	r.work(0, 16)
	defer time.AfterFunc(shareSpan/2, r.agents[0].Kill).Stop()
	r.share("a", 45, 58)
	harness.Equal(t, "the leader", r.agents[1].Queue("q").Leader, "second")
}

func TestTimeShareWithOneHandler(t *testing.T) {
	r := slowAndQuick(t, "b")
	r.work(0, 1)
	r.share("a", 42, 60)
}

func TestTimeShareOfATenantThatLeavesAfterEachJob(t *testing.T) {
	harness.BenchmarkOnly(t)
	r := newShareFixture(t)
	conn := r.server.Connect()
	r.ended = func(key string) {
		if key == "a" { // a publish that is lost shows in the share
			time.AfterFunc(20*time.Millisecond, func() { _ = conn.Publish("fl.q.q.d.a", []byte("1s")) })
		}
	}
	r.backlog("a", 1, time.Second)
	r.backlog("b", 3000, 10*time.Millisecond)
	r.work(0, 1)
	r.share("a", 42, 60)
}

func TestTimeShareByWeight(t *testing.T) {
	r := slowAndQuick(t, "heavy")
	r.work(8, 8)
	r.share("heavy", 68, 80)
}

// Equal turns would give the slow tenants 91 percent. A busy machine adds to the cost of every job, which favours them a little.
func TestTimeShareOfMoreTenantsThanHandlers(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		r := newShareFixture(t)
		for i := range 5 {
			r.backlog(fmt.Sprint("slow", i), 100, time.Second)
			r.backlog(fmt.Sprint("quick", i), 500, 100*time.Millisecond)
		}
		r.work(2, 2)
		r.share("slow", float64(harness.BySize(44, 35)), float64(harness.BySize(56, 75)))
	})
}

func TestTimeShareOfJobsThatHang(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		r := newShareFixture(t)
		r.backlog("a", 2000, 50*time.Millisecond)
		r.backlog("b", 8000, 50*time.Millisecond)
		r.work(8, 8)
		time.Sleep(shareWarmUp)
		r.hangs.Store(true)
		hung := slices.DeleteFunc(r.measure(time.Second), func(run handlerRun) bool { return run.key != "a" })
		r.wantBetween("slots of the tenant that hangs", float64(len(hung)), 1, 10)
	})
}

func TestTimeShareKeepsALightTenantsWaitShort(t *testing.T) {
	const every = 200 * time.Millisecond
	r := slowAndQuick(t, "b")
	r.work(2, 2)
	measured := make(chan []handlerRun, 1)
	go func() { measured <- r.measure(shareWarmUp) }()
	for publish, tick := r.server.Publisher(), time.Tick(every); len(measured) == 0; <-tick {
		publish("fl.q.q.d.light", "10ms")
	}
	var waits []float64
	for _, run := range <-measured {
		if run.key == "light" {
			waits = append(waits, 1000*run.began.Sub(run.stored).Seconds())
		}
	}
	if slices.Sort(waits); len(waits) < int(shareSpan/every)*9/10 {
		t.Fatalf("only %d light jobs ran", len(waits))
	}
	r.wantBetween("p99 wait in ms", waits[(len(waits)-1)*99/100], 0, 150)
}

func TestTimeShareDoesNotPunishUsingIdleWorkers(t *testing.T) {
	harness.BenchmarkOnly(t)
	r := newShareFixture(t)
	r.backlog("a", 1000, time.Second)
	r.work(8, 8)
	time.Sleep(3 * shareWarmUp)
	for i := range 9 {
		r.backlog(fmt.Sprint("b", i), 1000, 100*time.Millisecond)
	}
	covered, longest := time.Now(), time.Duration(0)
	end := handlerRun{key: "a", began: covered.Add(shareSpan)}
	for _, run := range append(r.measure(0), end) {
		if run.key == "a" {
			longest = max(longest, run.began.Sub(covered))
			covered = slices.MaxFunc([]time.Time{covered, run.ended}, time.Time.Compare)
		}
	}
	r.wantBetween("seconds without a slot", longest.Seconds(), 0, 1.5)
}
