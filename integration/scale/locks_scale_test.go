//go:build long

package scale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// floodOfLocks publishes n jobs of the tenant whale.
func floodOfLocks(a *harness.Agent, n int, lock func(i int) string) {
	for first := 0; first < n; first += 5000 {
		var lines strings.Builder
		for i := first; i < min(first+5000, n); i++ {
			fmt.Fprintf(&lines, `{"data":%q,"key":"whale","lock":%q}`+"\n", strings.Repeat("x", 100), lock(i))
		}
		a.BatchText("q", []byte(lines.String()))
	}
}

// serveOthers has another tenant publish and pull until a job of the whale makes done true. It returns the slowest of those pulls.
func serveOthers(a *harness.Agent, done func(api.Delivery) bool) (slowest time.Duration) {
	for finished := false; !finished; {
		own, began := a.Publish("q", "x", api.HeaderKey, "other").Seq, time.Now()
		for served := false; !served; {
			for _, d := range a.App("q").Pull(100, harness.Timeout) {
				if d.Seq == own {
					served, slowest = true, max(slowest, time.Since(began))
					a.SettleOne(d, api.Settlement{Result: api.Ack})
				} else if done(d) {
					finished = true
				}
			}
		}
	}
	return slowest
}

func TestAFloodOfBlockedJobsHoldsNobodyUp(t *testing.T) {
	harness.BenchmarkOnly(t)
	n := scaletest.Size(100_000)
	for name, lock := range map[string]func(int) string{
		"one lock":        func(int) string { return "doc" },
		"different locks": func(i int) string { return fmt.Sprint("doc-", i) },
	} {
		t.Run(name, func(t *testing.T) {
			q := harness.StartTracked(t, "fair_share: true, ack_wait: 3s, plans: {default: {in_flight: 100}}")
			floodOfLocks(q.Member, 1, func(int) string { return "doc" })
			q.Member.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h"})
			before := residentMiB(t, q.Leader)
			floodOfLocks(q.Member, n, lock)
			for _, leader := range []string{"the first leader", "its successor"} {
				free, seen, began := q.Member.Publish("q", "free", api.HeaderKey, "whale").Seq, 0, time.Now()
				slowest := serveOthers(q.Member, func(d api.Delivery) bool {
					q.Member.SettleOne(d, api.Settlement{Result: api.Ack})
					seen++
					return d.Seq == free || seen == n/20
				})
				grown := harness.HighWaterMiB(q.Leader) - before
				scaletest.Report(t, "%s, %s: the whale's jobs start within %.1f s; other pulls take at most %d ms; the peak is %d MiB above the idle %d",
					name, leader, time.Since(began).Seconds(), slowest.Milliseconds(), grown, before)
				harness.Equal(t, "other tenants' pulls stay under 250 ms", slowest < 250*time.Millisecond, true)
				harness.Equal(t, "the leader grows by less than 20 MiB", grown < 20, true)
				q.Crash()
			}
		})
	}
}
