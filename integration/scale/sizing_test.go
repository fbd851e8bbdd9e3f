//go:build long

package scale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// sizingCase is one line of the sizing table.
type sizingCase struct{ agents, queues, tenants, payload, jobs int }

// TestSizing varies one dimension at a time, and checks that every agent fits the chart's memory limit.
func TestSizing(t *testing.T) {
	harness.BenchmarkOnly(t)
	scaletest.Report(t, "| agents | queues | tenants | payload, bytes | jobs | idle MiB | peak MiB | idle millicores per agent | agents' CPU µs per job | NATS CPU µs per job |")
	scaletest.Report(t, "|%s", strings.Repeat(" ---: |", 10))
	for _, c := range []sizingCase{
		{1, 1, 10, 256, 30_000},
		{3, 1, 10, 256, 30_000},
		{30, 1, 10, 256, 30_000},
		{1, 50, 10, 256, 30_000},
		{1, 1, 10_000, 256, 30_000},
		{1, 1, 100_000, 256, 100_000},
		{1, 1, 10, 10_000, 10_000},
		{1, 1, 10, 100_000, 2000},
	} {
		c.jobs = scaletest.Size(c.jobs)
		c.tenants = min(c.tenants, c.jobs)
		t.Run(fmt.Sprint(c), c.measure)
	}
}

func (c sizingCase) yaml() string {
	var names, queues []string
	for i := range c.queues {
		names = append(names, fmt.Sprint("q", i))
		queues = append(queues, fmt.Sprintf("{name: q%d, priority_levels: 3, fair_share: true}", i))
	}
	return fmt.Sprintf("queues: [%s]\ncapsules: [{name: c, queues: [%s], concurrency: 64}]\n", strings.Join(queues, ", "), strings.Join(names, ", "))
}

func (c sizingCase) measure(t *testing.T) {
	const idleWindow, limitMiB = 3 * time.Second, 256
	server := harness.StartNATS(t)
	agents := harness.StartPool(t, server, c.agents, c.yaml()).Agents
	harness.Eventually(t, "every queue has a leader", harness.Timeout, func() bool { return harness.CountTerms(agents...) >= c.queues })
	usage := func() (total time.Duration, mostMiB int) {
		for _, a := range agents {
			total += harness.CPUTime(t, a.Process)
			mostMiB = max(mostMiB, harness.HighWaterMiB(a))
		}
		return total, mostMiB
	}
	started, _ := usage()
	time.Sleep(idleWindow)
	idled, idleMiB := usage()
	serverIdled, payload := harness.CPUTime(t, server.Process), strings.Repeat("x", c.payload)
	subject := func(i int) string { return fmt.Sprintf("fl.q.q%d.p1.t%d", i%c.queues, i/c.queues%c.tenants) }
	// In lots, so that large payloads do not overrun the server's inbound buffer.
	lot := (32 << 20) / c.payload
	for first := 0; first < c.jobs; first += lot {
		server.Flood(min(lot, c.jobs-first), func(i int) string { return subject(first + i) }, func(int) string { return payload })
	}
	for _, a := range agents {
		a.App("c").Take(c.jobs/c.agents, 64)
	}
	worked, peakMiB := usage()
	perJob := func(d time.Duration) int64 { return d.Microseconds() / int64(c.jobs) }
	millicores := float64((idled - started).Milliseconds()) / idleWindow.Seconds() / float64(c.agents)
	scaletest.Report(t, "| %d | %d | %d | %d | %d | %d | %d | %.0f | %d | %d |", c.agents, c.queues, c.tenants, c.payload, c.jobs,
		idleMiB, peakMiB, millicores, perJob(worked-idled), perJob(harness.CPUTime(t, server.Process)-serverIdled))
	harness.Equal(t, "the agents fit the chart's memory limit", peakMiB <= limitMiB, true)
}
