//go:build long

package scale

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A deep backlog on a separate server costs an agent neither time nor memory at its start.
func TestADeepBacklogCostsNothingAtTheStart(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: harness.FairLevels}
	harness.StartAgent(t, s).Stop() // makes the stream
	const keys = 50
	n := harness.BySize(200_000, 50_000)
	server.Flood(n, func(i int) string { return fmt.Sprintf("fl.q.jobs.p%d.tenant%d", i%3, i/3%keys) },
		func(i int) string {
			return fmt.Sprintf("message %d of a backlog, with some more text to be a payload", i)
		})
	harness.LogFault(t, "backlog", fmt.Sprint(n, " messages"))
	const starts = 3
	var a *harness.Agent
	var app *harness.App
	var rounds []time.Duration
	for i := range starts {
		if i > 0 {
			a.Stop()
		}
		began := harness.Uptime()
		a = harness.StartAgent(t, s)
		app = a.App("main")
		first := app.Pull(1, harness.Timeout)
		rounds = append(rounds, harness.Uptime()-began)
		harness.Equal(t, "deliveries", len(first), 1)
		harness.Equal(t, "level of the first", first[0].Priority, 0)
		app.Ack(first...)
		app.Flush()
	}
	harness.WantRoundsWithin(t, "from the start of the agent to the first delivery", time.Second, rounds)
	if got := harness.CountByKey(app.Take(keys*4, 8)); len(got) != keys {
		t.Errorf("%d tenants among the next %d, want all %d", len(got), keys*4, keys)
	}
	app.Take(2000, 64)
	resident := residentMiB(t, a)
	harness.CheckPromise(t, "S8", resident < 100, "first delivery of %d waiting after %v, %d MiB resident", n, harness.Median(rounds).Round(time.Millisecond), resident)
	if resident >= 100 {
		t.Errorf("%d MiB resident, want less than 100", resident)
	}
	harness.Equal(t, "waiting", a.Queue("jobs").Waiting, uint64(n-2000-keys*4-starts))
}

// residentMiB reads how much memory the process has, from the kernel.
func residentMiB(t *testing.T, a *harness.Agent) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid))
	if err != nil {
		t.Skip("no /proc here: ", err)
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if value, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kib, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(value), "kB")))
			if err != nil {
				t.Fatal(err)
			}
			return kib / 1024
		}
	}
	t.Fatal("no VmRSS in the process status")
	return 0
}

// cost is what deliveries cost.
type cost struct {
	rates         []float64     // a second, by round
	agent, server time.Duration // of the processor, in all
}

// measure takes n messages.
func (c *cost) measure(a *harness.Agent, server *harness.NATSServer, n int) {
	a.T.Helper()
	agent, broker := harness.CPUTime(a.T, a.Process), harness.CPUTime(a.T, server.Process)
	c.rates = append(c.rates, rate(a, n))
	c.agent += harness.CPUTime(a.T, a.Process) - agent
	c.server += harness.CPUTime(a.T, server.Process) - broker
}

// Ten thousand tenants are served in turn, and cost nothing once they are idle.
func TestTenThousandTenants(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: harness.FairLevels}
	harness.StartAgent(t, s).Stop()
	const tenants = 10_000
	server.Flood(2*tenants, func(i int) string { return fmt.Sprintf("fl.q.jobs.p1.tenant%d", i%tenants) },
		func(i int) string { return fmt.Sprint(i) })
	harness.LogFault(t, "backlog", fmt.Sprint(tenants, " tenants"))
	a := harness.StartAgent(t, s)
	app := a.App("main")
	began := time.Now()
	got := harness.CountByKey(app.Take(tenants, 64))
	first := time.Since(began)
	if len(got) < tenants*99/100 {
		t.Errorf("%d tenants among the first %d deliveries", len(got), tenants)
	}
	app.Take(tenants, 64)
	app.WantEmpty()
	c := a.Capsule("main")
	t.Logf("first round %v, second %v; %d takes, %d of them empty", first, time.Since(began)-first, c.Takes, c.EmptyTakes)
}

// A take costs the same with 10,000 and with a million waiting, the agent needs as much memory, and begins as fast.
func TestAMillionWaiting(t *testing.T) {
	harness.BenchmarkOnly(t)
	const few, many, rounds, taken = 10_000, 1_000_000, 7, 4000
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: strings.ReplaceAll(harness.FairLevels, "jobs", "deep")}
	shallow := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: harness.FairLevels})
	harness.StartAgent(t, s).Stop() // makes the stream
	subject := func(queue string) func(int) string {
		return func(i int) string { return fmt.Sprintf("fl.q.%s.p%d.t%d", queue, i%3, i%10) }
	}
	x := func(int) string { return "x" }
	for range many / 50_000 { // what is not confirmed yet is kept in memory
		server.Flood(50_000, subject("deep"), x)
	}
	harness.LogFault(t, "backlog", fmt.Sprint(many, " messages"))
	server.Flood(few, subject("jobs"), x)
	var deep *harness.Agent
	var first []time.Duration
	for range 3 {
		if deep != nil {
			deep.Stop()
		}
		began := time.Now()
		deep = harness.StartAgent(t, s)
		deep.App("main").Take(1, 1)
		first = append(first, time.Since(began))
	}
	var withFew, withMany cost
	for range rounds {
		withFew.measure(shallow, server, taken)
		withMany.measure(deep, server, taken)
		server.Flood(taken, subject("jobs"), x) // it stays as deep as it was
	}
	var ratios []float64 // of rounds side by side: whatever else the machine does slows both
	for i := range rounds {
		ratios = append(ratios, withMany.rates[i]/withFew.rates[i])
	}
	harness.CheckPromise(t, "S8", harness.Median(ratios) > 0.7, "with a million waiting the rate of deliveries is %.2f of that with 10,000, the median of %.2f", harness.Median(ratios), ratios)
	harness.CheckPromise(t, "S8", withMany.agent < withFew.agent*13/10, "for %d deliveries the agent needs %v with a million waiting, %v with 10,000; the server %v and %v",
		rounds*taken, withMany.agent, withFew.agent, withMany.server, withFew.server)
	harness.CheckPromise(t, "S8", harness.Median(first) < time.Second, "the first of a million comes %v after the start of the agent", first)
	a, b := residentMiB(t, shallow), residentMiB(t, deep)
	harness.CheckPromise(t, "S8", b <= a+20, "%d MiB with a million waiting, %d MiB with 10,000", b, a)
	harness.Equal(t, "waiting", deep.Queue("deep").Waiting, many-3-rounds*taken)
}

// The leases of ten thousand deliveries end at the same moment: all of them come again, once, nobody else is held up, and
// the memory of the agent does not grow from one time to the next.
func TestTenThousandLeasesEndAtOnce(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const n = 10_000
	server := harness.StartNATS(t)
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: `
queues:
  - {name: jobs, fair_share: true, retry: {max_attempts: 0}}
  - {name: other}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000, lease: 20s}
  - {name: beside, queues: [other]}
`})
	server.Flood(n, func(i int) string { return fmt.Sprint("fl.q.jobs.d.tenant", i%100) }, func(i int) string { return fmt.Sprint(i) })
	app, beside := a.App("main"), a.App("beside")
	var memory []int
	worst := time.Duration(0)
	for attempt := 1; attempt <= 3; attempt++ {
		var held []api.Delivery
		seen := map[string]bool{}
		for len(held) < n {
			held = append(held, app.Pull(n-len(held), harness.Timeout)...)
		}
		extend := make([]api.Settlement, 0, n)
		for _, d := range held {
			if d.Attempt != attempt || seen[string(d.Payload())] {
				t.Fatalf("message %s came at attempt %d, want each one once at attempt %d", d.Payload(), d.Attempt, attempt)
			}
			seen[string(d.Payload())] = true
			extend = append(extend, api.Settlement{Token: d.Token, Result: api.Extend, Lease: "3s"})
		}
		for _, r := range a.Settle(extend...) { // from now on all end at the same time
			harness.Equal(t, "extend", r.Status, api.StatusOK)
		}
		ends := time.Now().Add(3 * time.Second)
		harness.LogFault(t, "leases end", fmt.Sprint(n, " deliveries"))
		for back := false; !back; back = a.Capsule("main").InFlight == 0 {
			asked := time.Now()
			a.Publish("other", "x")
			beside.Take(1, 1)
			if took := time.Since(asked); time.Now().After(ends) {
				worst = max(worst, took)
			}
			if time.Since(ends) > harness.Timeout {
				t.Fatalf("%d are still in flight %v after their leases ended", a.Capsule("main").InFlight, time.Since(ends))
			}
			time.Sleep(5 * time.Millisecond)
		}
		memory = append(memory, residentMiB(t, a))
	}
	harness.Equal(t, "what comes at last", len(app.Take(n, 1000)), n)
	app.WantEmpty()
	harness.CheckPromise(t, "S6", true, "%d leases ended at once, three times: each message came again once each time", n)
	harness.CheckPromise(t, "L2", worst < harness.TimeLimit(time.Second), "what another app asked for meanwhile took %v at most", worst.Round(time.Millisecond))
	harness.CheckPromise(t, "S8", memory[2] <= memory[0]*3/2+20, "%v MiB after each time", memory)
}

// rate takes n messages with pulls of 64 and returns messages per second.
func rate(a *harness.Agent, n int) float64 {
	began := time.Now()
	a.App("main").Take(n, 64)
	return float64(n) / time.Since(began).Seconds()
}
