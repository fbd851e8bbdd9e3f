//go:build long

package scale

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

func TestAReloadOfALargeQueueDeliversEachJobOnce(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.NewJournalFixture(t, "", strings.Replace(harness.JournalYAML, "name: q", "name: q, fair_share: true, priority_levels: 2", 1))
	a, tenants := s.Agent, harness.BySize(scaletest.Size(100_000), 10_000)
	for range harness.BySize(scaletest.Size(40), 4) {
		s.BackOff(a, 5000, "connection refused")
	}
	s.Server.Flood(tenants, func(i int) string { return fmt.Sprint("fl.q.q.p1.t", i) }, strconv.Itoa)
	held, app := a.App("c").Hold(900), a.App("c")
	a.Reload("priority_levels: 2", "priority_levels: 3", "reloaded")

	var later []api.Delivery
	var slowestAck, slowestPull time.Duration
	acked := make(chan int)
	go func() {
		ok := 0
		defer func() { acked <- ok }()
		for _, d := range held {
			began := time.Now()
			if a.SettleOne(d, api.Settlement{Result: api.Ack}) == api.StatusOK {
				ok++
			}
			slowestAck = max(slowestAck, time.Since(began))
		}
	}()
	for range held {
		began := time.Now()
		later = append(later, app.Take(1, 1)...)
		slowestPull = max(slowestPull, time.Since(began))
	}
	harness.Equal(t, "acks that were accepted", <-acked, len(held))
	scaletest.Report(t, "slowest ack %d ms, slowest pull %d ms", slowestAck.Milliseconds(), slowestPull.Milliseconds())
	harness.Equal(t, "levels", a.Queue("q").Levels, 3)
	harness.Equal(t, "terms", harness.CountTerms(a), 1)
	later = append(later, app.Take(tenants-len(held)-len(later), 500)...)
	deliveries := map[string]int{}
	for _, job := range append(harness.Payloads(held), harness.Payloads(later)...) {
		deliveries[job]++
	}
	for i := range tenants { // as many were taken, so no retry is among them
		if n := deliveries[strconv.Itoa(i)]; n != 1 {
			t.Fatalf("job %d came %d times", i, n)
		}
	}
}

func TestAReloadOfLimitsDelaysNoPull(t *testing.T) {
	harness.BenchmarkOnly(t)
	const before, after = "plans: {default: {in_flight: 2}}", "plans: {default: {in_flight: 3, weight: 2, rate: 100/s}}"
	s := harness.NewJournalFixture(t, "", strings.Replace(harness.JournalYAML, "name: q", "name: q, fair_share: true, "+before, 1))
	a, tenants := s.Agent, scaletest.Size(100_000)
	s.Server.Flood(tenants, func(i int) string { return fmt.Sprint("fl.q.q.p0.t", i) }, strconv.Itoa)
	app := a.App("c")
	app.Take(100, 1)
	reloaded := make(chan struct{})
	go func() {
		defer close(reloaded)
		a.Reload(before, after, "reloaded")
	}()
	var slowest time.Duration
	for range tenants / 20 {
		began := time.Now()
		app.Take(1, 1)
		slowest = max(slowest, time.Since(began))
	}
	<-reloaded
	scaletest.Report(t, "slowest pull %d ms", slowest.Milliseconds())
	harness.Equal(t, "the limit in force", strings.Contains(a.MustRun("tenant", "q", "t1", "-o", "json"), `"in_flight_limit": 3`), true)
	harness.Equal(t, "pulls stay under 250 ms", slowest < 250*time.Millisecond, true)
}

// A snapshot walks through a large table while that changes, and may name an entry twice.
func TestAReleasedAgentTakesOverALargeSnapshot(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released := harness.ReleasedAgent(t, harness.PreviousRelease)
	const jobs, rounds = 12_000, 5
	s := harness.NewJournalFixture(t, "", strings.Replace(harness.JournalYAML, "name: q", "name: q, retry: {max_attempts: 100}", 1))
	s.Agent.Batch("q", harness.BatchJobs(jobs, "failing", harness.BatchJob{})...)
	app, attempts := s.Agent.App("c"), map[uint64]int{}
	for range rounds * jobs / 500 {
		for _, d := range app.Hold(500) {
			attempts[d.Seq]++
			app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Nack, Delay: "2s"})
		}
		app.Flush()
	}
	s.Agent.Kill()
	s.Settings.Binary = released
	for _, d := range harness.StartAgent(t, s.Settings).App("c").Take(jobs, 500) {
		if d.Attempt != attempts[d.Seq]+1 {
			t.Fatalf("job %d comes as attempt %d after %d", d.Seq, d.Attempt, attempts[d.Seq])
		}
		attempts[d.Seq] = -1
	}
}
