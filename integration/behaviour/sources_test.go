//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const eventQueue = `
queues:
  - name: jobs
    priority_levels: 3
    fair_share: true
    sources: [{stream: EVENTS, subject: "events.*.>", key: "{{wildcard(1)}}", priority: 1}]
capsules: [{name: main, queues: [jobs], concurrency: 1000}]
`

// A plain stream with 500 noisy and 5 quiet events: the quiet ones are among the first 14. Nobody but the queue knows of
// keys, levels or agents.
func TestEventStreamsAreSharedFairly(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		server.CreateStream("EVENTS", "events.>")
		server.Flood(500, func(int) string { return "events.noisy.order.created" }, func(i int) string { return fmt.Sprint(i) })
		server.Flood(5, func(int) string { return "events.quiet.order.created" }, func(i int) string { return fmt.Sprint(i) })
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "agent: {poll_interval: 1m}\n" + eventQueue})
		harness.Eventually(t, "all events are in the queue", harness.Timeout, func() bool { return a.Queue("jobs").Waiting == 505 })
		app := a.App("main")
		first := app.Take(14, 1)
		harness.Equal(t, "quiet ones among the first 14", harness.CountByKey(first)["quiet"], 5)
		for _, d := range first {
			harness.Equal(t, "level", d.Priority, 1)
			harness.Equal(t, "stream of "+string(d.Payload()), d.Headers["fairlead-source-stream"], "EVENTS")
			harness.Equal(t, "subject of "+string(d.Payload()), d.Headers["fairlead-source-subject"], "events."+d.Key+".order.created")
		}
		noisy := slices.DeleteFunc(append(first, app.Take(491, 100)...), func(d api.Delivery) bool { return d.Key != "noisy" })
		for i, d := range noisy {
			if string(d.Payload()) != fmt.Sprint(i) {
				t.Fatalf("noisy event %d is %s", i, d.Payload())
			}
		}
		app.WantEmpty()

		// An event that comes while a pull waits wakes it: by itself it would look too late.
		woken := make(chan []api.Delivery, 1)
		go func() {
			all, _ := app.TryPull(1, 30*time.Second)
			woken <- all
		}()
		harness.Eventually(t, "the pull waits", harness.Timeout, func() bool { return a.Capsule("main").Pulls == 1 })
		server.Publisher()("events.late.x", "now", "Traceparent", "00-1", "X-Kept", "yes")
		got := <-woken
		if len(got) == 0 {
			t.Fatal("the event did not wake the pull")
		}
		d := got[0]
		harness.Equal(t, "late event", string(d.Payload())+" "+d.Key+" "+d.Headers["x-kept"]+" "+d.Headers["traceparent"], "now late yes 00-1")
		// The shell sees where it came from too.
		app.Ack(d)
		app.Flush()
		server.Publisher()("events.late.y", "then")
		answer, _, err := a.Call(a.HTTP, "POST", "/v1/capsules/main/next?wait=10s", nil)
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "subject for shells", answer.Header.Get("Fairlead-Header-Fairlead-Source-Subject"), "events.late.y")
	})
}

// A crash of the server loses nothing that a source brought or has yet to bring. What was finished shortly before can come
// again: JetStream knows how far it was only as of its last note of it.
func TestSourcesSurviveACrashOfTheServer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	server.CreateStream("EVENTS", "events.>")
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: eventQueue})
	emit := func(from, to int) {
		publish := server.Publisher()
		for i := from; i < to; i++ {
			publish("events.acme.x", fmt.Sprint(i))
		}
	}
	emit(0, 20)
	app := a.App("main")
	times := map[string]int{}
	for _, d := range app.Take(10, 10) { // take acknowledges them
		times[string(d.Payload())]++
	}
	server.Kill()
	server.Start()
	emit(20, 25)
	harness.Eventually(t, "everything has come", harness.Timeout, func() bool {
		ds := app.Pull(100, time.Second)
		for _, d := range ds {
			times[string(d.Payload())]++
		}
		app.Ack(ds...)
		app.Flush()
		return len(times) == 25
	})
	for i := range 25 {
		if n := times[fmt.Sprint(i)]; n < 1 || n > 2 || i >= 20 && n > 1 {
			t.Errorf("event %d came %d times", i, n)
		}
	}
	t.Logf("times: %v", times)
}
