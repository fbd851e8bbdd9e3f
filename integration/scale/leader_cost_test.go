//go:build long

package scale

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// countRoutedMessages counts the messages that a server routes in a while, by the first tokens of their subjects.
func countRoutedMessages(t *testing.T, server *harness.NATSServer, during time.Duration) (total int, kinds map[string]int) {
	t.Helper()
	nc := server.Connect()
	defer nc.Close()
	sub, err := nc.SubscribeSync(">")
	if err != nil {
		t.Fatal(err)
	}
	kinds = map[string]int{}
	for end := time.Now().Add(during); time.Now().Before(end); {
		if m, err := sub.NextMsg(time.Until(end)); err == nil && !strings.HasPrefix(m.Subject, "$JS.EVENT.") { // those exist only for this listener
			kind := strings.TrimRight(m.Subject, "0123456789")
			if strings.HasPrefix(kind, nats.InboxPrefix) {
				kind = "answers"
			}
			kinds[kind]++
			total++
		}
	}
	return total, kinds
}

func TestIdleQueuesSpreadAndStayQuiet(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const window = 10
	queues := harness.BySize(scaletest.Size(50), 20)
	var names []string
	for i := range queues {
		names = append(names, fmt.Sprint("q", i))
	}
	yaml := "queues: [{name: " + strings.Join(names, "}, {name: ") + "}]\ncapsules: [{name: c, queues: [" + strings.Join(names, ", ") + "]}]\n"
	server := harness.StartNATS(t)
	first := harness.StartAgent(t, harness.Settings{ID: "first", NATS: server.URL, YAML: yaml})
	harness.Eventually(t, "the first agent leads all", harness.Timeout, func() bool { return harness.CountTerms(first) >= queues })
	var apps sync.WaitGroup
	t.Cleanup(apps.Wait)
	agents := append(harness.StartPool(t, server, 2, yaml).Agents, first)
	for _, a := range agents[:2] {
		apps.Go(func() {
			for app := a.App("c"); t.Context().Err() == nil; {
				_, _ = app.TryPull(1, 5*time.Second)
			}
		})
	}
	began, led := time.Now(), map[string]int{}
	harness.Eventually(t, "leadership is even", harness.TimeLimit(45*time.Second), func() bool {
		time.Sleep(time.Second)
		clear(led)
		for _, name := range names {
			led[first.Queue(name).Leader]++
		}
		return slices.Max(slices.Collect(maps.Values(led))) < queues/3+4
	})
	scaletest.Report(t, "queues per leader after %.0f s: %v", time.Since(began).Seconds(), slices.Sorted(maps.Values(led)))
	time.Sleep(12 * time.Second) // a moved queue counts as active for a while
	terms := harness.CountTerms(agents...)
	total, kinds := countRoutedMessages(t, server, window*time.Second)
	t.Log(kinds)
	scaletest.Report(t, "%.1f messages a second per queue", float64(total)/float64(queues)/window)
	if total >= 10*queues*window {
		t.Error("that is not under 10")
	}
	harness.Equal(t, "terms after the queues have spread", harness.CountTerms(agents...), terms)
	t.Logf("%d moves", terms-queues)
}

// distantPair starts a leader and a member, each a round trip away from the server.
func distantPair(t *testing.T, server *harness.NATSServer, yaml string, trip time.Duration) (lead, member *harness.Agent) {
	t.Helper()
	network := server.Link(t)
	lead = harness.StartAgent(t, harness.Settings{ID: "lead", NATS: network.URL, YAML: yaml})
	lead.App("c").WantEmpty()
	network.Change(harness.LinkState{Delay: trip / 2})
	return lead, harness.StartAgent(t, harness.Settings{ID: "member", NATS: network.URL, YAML: yaml})
}

// awaitParked starts a pull, and returns when its take is on its way to be parked.
func awaitParked(t *testing.T, nc *nats.Conn, a *harness.Agent) <-chan []api.Delivery {
	t.Helper()
	sub, err := nc.SubscribeSync("fl.lead.q")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sub.Unsubscribe() }()
	got := make(chan []api.Delivery, 1)
	go func() {
		all, _ := a.App("c").TryPull(1, harness.Timeout)
		got <- all
	}()
	harness.Eventually(t, "a take is parked", harness.Timeout, func() bool {
		m, err := sub.NextMsg(time.Second)
		return err == nil && strings.Contains(string(m.Data), `"park"`)
	})
	return got
}

// A job that goes to the parked take of a dead agent comes back at once, and has used no attempt.
func TestParkedTakeOfAKilledAgent(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	lead, member := distantPair(t, server, strings.Replace(harness.JournalYAML, "name: q", "name: q, ack_wait: 10m", 1), 2*time.Millisecond)
	nc := server.Connect()
	sub, err := nc.SubscribeSync("fl.lead.q")
	if err != nil {
		t.Fatal(err)
	}
	awaitParked(t, nc, member)
	request, err := sub.NextMsg(harness.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	member.Kill()
	harness.Eventually(t, "the server has noticed", harness.Timeout, func() bool {
		_, err := nc.Request(request.Reply, nil, 50*time.Millisecond)
		return errors.Is(err, nats.ErrNoResponders)
	})
	lead.Publish("q", "job")
	harness.Equal(t, "attempt", lead.App("c").Take(1, 1)[0].Attempt, 1)
}

func TestParkedTakeSavesRoundTrips(t *testing.T) {
	harness.BenchmarkOnly(t)
	const trip = 100 * time.Millisecond
	server := harness.StartNATS(t)
	_, member := distantPair(t, server, harness.JournalYAML, trip)
	nc := server.Connect()
	var took []time.Duration
	for range 7 {
		got := awaitParked(t, nc, member)
		time.Sleep(2 * trip)
		began := time.Now()
		member.Publish("q", "job")
		all := <-got
		took = append(took, time.Since(began))
		member.SettleOne(all[0], api.Settlement{Result: api.Ack})
	}
	scaletest.Report(t, "%d ms from publish to delivery at best", slices.Min(took).Milliseconds())
	if slices.Min(took) > 4*trip { // the link delays packets that follow each other twice
		t.Errorf("more than four round trips of %v", trip)
	}
}
