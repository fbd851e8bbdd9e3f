package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// wantJobsInAnyOrder finishes the next jobs of a queue, which must have these payloads.
func (a *agent) wantJobsInAnyOrder(queue string, payloads ...string) {
	a.t.Helper()
	var ran []string
	app := a.app(queue)
	eventually(a.t, "the queue has run its jobs", 2*patience, func() bool {
		got, _ := app.tryPull(len(payloads), time.Second)
		app.ack(got...)
		app.flush()
		ran = append(ran, data(got)...)
		return len(ran) >= len(payloads)
	})
	if !slices.Equal(slices.Sorted(slices.Values(ran)), slices.Sorted(slices.Values(payloads))) {
		a.t.Fatalf("%s ran %q, want %q", queue, ran, payloads)
	}
}

// The event stream gives the lost sequences to new events, and NATS continues to copy behind them.
func TestEventsReachTheirQueueAfterTheEventStreamHasLostItsEnd(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		after     int
		agentDies bool
	}{"as many": {20, false}, "fewer": {5, true}, "more, at once": {40, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachServer(t, func(t *testing.T, server *natsServer) {
				s := settings{nats: server.url, yaml: "queues: [{name: q, subscribe: [a]}]\n"}
				a := startAgent(t, s)
				a.wantJobs("q", a.emitAll("a", "kept", 5)...)
				earlier := server.copyStore()
				a.wantJobs("q", a.emitAll("a", "lost", 20)...)
				if c.agentDies {
					a.kill()
				}
				server.cutPower(earlier, "FL_EVENTS")
				server.start()
				if c.agentDies {
					a = startAgent(t, s)
				}
				eventually(t, "the agent stores events", patience, func() bool {
					_, refused := a.tryEmit("not.routed", "")
					return refused == nil
				})
				a.wantJobsInAnyOrder("q", a.emitAll("a", "new", c.after)...)
				a.emit("a", "last", api.HeaderKey, "acme")
				equal(t, "the tenant", a.wantJobs("q", "last")[0].Key, "acme")
				a.wantJobsInAnyOrder("q", a.emitAll("a", "beyond", 25)...)
				a.awaitSubscription("q", "no event waits", func(s *api.Subscription) bool { return s.Lag == 0 })
				equal(t, "jobs that are left", a.queue("q").Waiting, 0)
			})
		})
	}
}
