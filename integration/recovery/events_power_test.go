//go:build long

package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// wantJobsInAnyOrder finishes the next jobs of a queue, which must have these payloads.
func wantJobsInAnyOrder(a *harness.Agent, queue string, payloads ...string) {
	a.T.Helper()
	var ran []string
	app := a.App(queue)
	harness.Eventually(a.T, "the queue has run its jobs", 2*harness.Timeout, func() bool {
		got, _ := app.TryPull(len(payloads), time.Second)
		app.Ack(got...)
		app.Flush()
		ran = append(ran, harness.Payloads(got)...)
		return len(ran) >= len(payloads)
	})
	if !slices.Equal(slices.Sorted(slices.Values(ran)), slices.Sorted(slices.Values(payloads))) {
		a.T.Fatalf("%s ran %q, want %q", queue, ran, payloads)
	}
}

// The event stream gives the lost sequences to new events, and NATS continues to copy behind them.
func TestEventsReachTheirQueueAfterTheEventStreamHasLostItsEnd(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, c := range map[string]struct {
		after     int
		agentDies bool
	}{"as many": {20, false}, "fewer": {5, true}, "more, at once": {40, true}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
				s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, subscribe: [a]}]\n"}
				a := harness.StartAgent(t, s)
				a.WantJobs("q", a.EmitAll("a", "kept", 5)...)
				earlier := copyStore(server)
				a.WantJobs("q", a.EmitAll("a", "lost", 20)...)
				if c.agentDies {
					a.Kill()
				}
				cutPower(server, earlier, "FL_EVENTS")
				server.Start()
				if c.agentDies {
					a = harness.StartAgent(t, s)
				}
				harness.Eventually(t, "the agent stores events", harness.Timeout, func() bool {
					_, refused := a.TryEmit("not.routed", "")
					return refused == nil
				})
				wantJobsInAnyOrder(a, "q", a.EmitAll("a", "new", c.after)...)
				a.Emit("a", "last", api.HeaderKey, "acme")
				harness.Equal(t, "the tenant", a.WantJobs("q", "last")[0].Key, "acme")
				wantJobsInAnyOrder(a, "q", a.EmitAll("a", "beyond", 25)...)
				a.AwaitSubscription("q", "no event waits", func(s *api.Subscription) bool { return s.Lag == 0 })
				harness.Equal(t, "jobs that are left", a.Queue("q").Waiting, 0)
			})
		})
	}
}
