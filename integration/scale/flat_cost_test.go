//go:build long

package scale

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// messagesSent asks a server's monitoring port how many messages it has sent to clients.
func messagesSent(t *testing.T, monitor string) float64 {
	t.Helper()
	answer, err := (&http.Client{Timeout: harness.Timeout}).Get("http://" + monitor + "/varz")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var stats struct {
		Sent float64 `json:"out_msgs"`
	}
	if err := json.NewDecoder(answer.Body).Decode(&stats); err != nil {
		t.Fatal(err)
	}
	return stats.Sent
}

func TestAnIdleFleetCostsTheSamePerAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const few, settling, window = 10, 10 * time.Second, 10 * time.Second
	monitor := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	server := harness.StartNATSWith(t, fmt.Sprintf("http: %q\n", monitor))
	var agents []*harness.Agent
	perAgent := func(n int) float64 {
		for len(agents) < n {
			agents = append(agents, harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("a", len(agents)), NATS: server.URL, YAML: harness.JournalYAML}))
		}
		time.Sleep(settling)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(window)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds() / float64(n)
	}
	small, large := perAgent(few), perAgent(harness.BySize(scaletest.Size(200), 20))
	scaletest.Report(t, "%.1f messages a second per agent with %d, %.1f with %d", large, len(agents), small, few)
	harness.Equal(t, "an agent has ended", slices.ContainsFunc(agents, func(a *harness.Agent) bool { return !a.Running() }), false)
	harness.Equal(t, "the cost per agent grew by at most 30%", large > 0 && large <= 1.3*small, true)
}

func TestUrgentJobsBesideADistantWhale(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		const trip, target, pulls = 10 * time.Millisecond, 250 * time.Millisecond, 10
		server := harness.StartNATS(t)
		network := server.Link(t)
		s := harness.Settings{ID: "lead", NATS: network.URL, YAML: harness.FairLevels}
		harness.StartAgent(t, s).Stop()
		server.Flood(harness.BySize(scaletest.Size(100_000), 10_000), func(int) string { return "fl.q.jobs.p2.whale" }, strconv.Itoa)
		server.Flood(harness.BySize(scaletest.Size(1000), 100), func(i int) string { return fmt.Sprint("fl.q.jobs.p2.t", i) }, strconv.Itoa)
		network.Change(harness.LinkState{Delay: trip / 2})
		lead := harness.StartAgent(t, s)
		harness.Eventually(t, "the first agent leads", harness.Timeout, func() bool { return harness.CountTerms(lead) > 0 })
		member := harness.StartAgent(t, harness.Settings{ID: "member", NATS: network.URL, YAML: harness.FairLevels})
		app, longest := member.App("main"), time.Duration(0)
		for range pulls {
			member.Publish("jobs", "urgent", api.HeaderPriority, "0")
			began := time.Now()
			got := app.Pull(64, harness.Timeout)
			longest = max(longest, time.Since(began))
			harness.Equal(t, "the pull has the urgent job", slices.Contains(harness.Payloads(got), "urgent"), true)
			app.Ack(got...)
			app.Flush()
		}
		scaletest.Report(t, "the slowest of %d pulls took %d ms", pulls, longest.Milliseconds())
		harness.Equal(t, "it met the target", longest <= harness.TimeLimit(target), true)
		harness.Equal(t, "terms", harness.CountTerms(lead, member), 1)
	})
}
