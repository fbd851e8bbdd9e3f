package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/scaletest"
)

// messagesSent asks a server's monitoring port how many messages it has sent to clients.
func messagesSent(t *testing.T, monitor string) float64 {
	t.Helper()
	answer, err := (&http.Client{Timeout: patience}).Get("http://" + monitor + "/varz")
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
	slow(t)
	t.Parallel()
	const few, settling, window = 10, 10 * time.Second, 10 * time.Second
	monitor := fmt.Sprint("127.0.0.1:", freePort(t))
	server := startNATSWith(t, fmt.Sprintf("http: %q\n", monitor))
	var agents []*agent
	perAgent := func(n int) float64 {
		for len(agents) < n {
			agents = append(agents, startAgent(t, settings{id: fmt.Sprint("a", len(agents)), nats: server.url, yaml: journalYAML}))
		}
		time.Sleep(settling)
		before, began := messagesSent(t, monitor), time.Now()
		time.Sleep(window)
		return (messagesSent(t, monitor) - before) / time.Since(began).Seconds() / float64(n)
	}
	small, large := perAgent(few), perAgent(often(scaletest.Size(200), 20))
	scaletest.Report(t, "%.1f messages a second per agent with %d, %.1f with %d", large, len(agents), small, few)
	equal(t, "an agent has ended", slices.ContainsFunc(agents, func(a *agent) bool { return !a.running() }), false)
	equal(t, "the cost per agent grew by at most 30%", large > 0 && large <= 1.3*small, true)
}

func TestUrgentJobsBesideADistantWhale(t *testing.T) {
	slow(t)
	virtualUnlessFullSize(t, func(t *testing.T) {
		const trip, target, pulls = 10 * time.Millisecond, 250 * time.Millisecond, 10
		server := startNATS(t)
		network := server.link(t)
		s := settings{id: "lead", nats: network.url, yaml: fairLevels}
		startAgent(t, s).stop()
		server.flood(often(scaletest.Size(100_000), 10_000), func(int) string { return "fl.q.jobs.p2.whale" }, strconv.Itoa)
		server.flood(often(scaletest.Size(1000), 100), func(i int) string { return fmt.Sprint("fl.q.jobs.p2.t", i) }, strconv.Itoa)
		network.change(linkState{delay: trip / 2})
		lead := startAgent(t, s)
		eventually(t, "the first agent leads", patience, func() bool { return termsOf(lead) > 0 })
		member := startAgent(t, settings{id: "member", nats: network.url, yaml: fairLevels})
		app, longest := member.app("main"), time.Duration(0)
		for range pulls {
			member.publish("jobs", "urgent", api.HeaderPriority, "0")
			began := time.Now()
			got := app.pull(64, patience)
			longest = max(longest, time.Since(began))
			equal(t, "the pull has the urgent job", slices.Contains(data(got), "urgent"), true)
			app.ack(got...)
			app.flush()
		}
		scaletest.Report(t, "the slowest of %d pulls took %d ms", pulls, longest.Milliseconds())
		equal(t, "it met the target", longest <= shared(target), true)
		equal(t, "terms", termsOf(lead, member), 1)
	})
}
