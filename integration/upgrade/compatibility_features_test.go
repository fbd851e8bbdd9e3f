//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// featuresFile is for the releases that know schedules from the API, events and locks.
const featuresFile = `
queues:
  - {name: jobs, fair_share: true, limits: {max_schedules_per_key: 5}, schedules: [{name: file, every: 1s, key: acme}]}
  - {name: locked, fair_share: true}
  - {name: subscriber, subscribe: [orders.created], limits: {max_messages: 2}}
  - {name: sourced, dedup_window: 1s, sources: [{stream: EVENTS, subject: "events.>"}]}
`

// The server restarts between the two releases, so the second one gets only what is in the files.
func TestSchedulesEventsLocksAndSourcesSurviveAChangeOfRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, commit := range harness.JournalReleases[slices.Index(harness.JournalReleases, harness.WithEvents):] {
		for _, way := range []string{"upgrade from ", "rollback to "} {
			t.Run(way+commit, func(t *testing.T) {
				harness.Parallel(t)
				writer, reader := harness.ReleasedAgent(t, commit), harness.Fairlead
				if way == "rollback to " {
					writer, reader = reader, writer
				}
				harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) { handOverFeatures(t, server, writer, reader) })
			})
		}
	}
}

func handOverFeatures(t *testing.T, server *harness.NATSServer, writer, reader string) {
	server.CreateStream("EVENTS", "events.>")
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "agent: {id: writer, drain_timeout: 0s}" + featuresFile, Binary: writer})
	leaves := []func(*harness.Agent, *harness.NATSServer) func(*harness.Agent){leaveSchedules, leaveEvents, leaveLocks, leaveSource}
	var checks []func(*harness.Agent)
	for _, leave := range leaves {
		checks = append(checks, leave(a, server))
	}
	a.Stop()
	server.Restart(func() {})
	a = harness.StartAgent(t, harness.Settings{ID: "reader", NATS: server.URL, YAML: featuresFile, Binary: reader})
	for _, check := range checks {
		check(a)
	}
}

// leaveSchedules leaves two schedules that have ticked, and a deleted one. Like the functions below, it returns the check for the next agent.
func leaveSchedules(a *harness.Agent, _ *harness.NATSServer) func(*harness.Agent) {
	t := a.T
	a.SetSchedule("acme", "call", "payload", api.HeaderEvery, "1s")
	a.SetSchedule("acme", "deleted", "", api.HeaderEvery, "1s")
	for _, name := range []string{"file", "call", "deleted"} {
		a.AwaitTick("acme", name, time.Time{})
	}
	a.DeleteSchedule("acme", "deleted")
	return func(a *harness.Agent) {
		for _, name := range []string{"file", "call"} {
			a.AwaitTick("acme", name, time.Now())
		}
		harness.Equal(t, "the schedule's payload", *a.ShowSchedule("acme", "call").Data, "payload")
		code, _ := a.ScheduleCall(http.MethodGet, "/deleted?key=acme", "")
		harness.Equal(t, "the status of the deleted schedule", code, http.StatusNotFound)
		seen := map[string]bool{}
		for _, d := range a.App("jobs").Take(int(a.Queue("jobs").Waiting), 1) {
			harness.Equal(t, d.ID+" is a repeat", seen[d.ID], false)
			seen[d.ID] = true
		}
	}
}

// leaveEvents leaves finished events, events in the queue, and one that waits for room.
func leaveEvents(a *harness.Agent, server *harness.NATSServer) func(*harness.Agent) {
	a.WantJobs("subscriber", a.EmitAll("orders.created", "finished", 2)...)
	server.AwaitStored("FL_Q_subscriber", 0)
	waiting := a.EmitAll("orders.created", "waiting", 3)
	server.AwaitStored("FL_Q_subscriber", 2)
	return func(a *harness.Agent) {
		a.WantJobs("subscriber", append(waiting, a.EmitAll("orders.created", "new", 1)...)...)
	}
}

// leaveLocks leaves a lock whose holder was given back, and a job that waits for it.
func leaveLocks(a *harness.Agent, _ *harness.NATSServer) func(*harness.Agent) {
	t := a.T
	a.Publish("locked", "holder", api.HeaderKey, "acme", api.HeaderLock, "doc")
	a.App("locked").Hold(1)
	a.Publish("locked", "next", api.HeaderKey, "globex", api.HeaderLock, "doc")
	return func(a *harness.Agent) {
		app := a.App("locked")
		for _, want := range []string{"[holder]", "[next]"} {
			held := app.Hold(1)
			harness.Equal(t, "the job with the lock", fmt.Sprint(harness.Payloads(held)), want)
			app.WantEmpty()
			harness.Equal(t, "ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		}
	}
}

// leaveSource leaves a source whose copies have all been removed, so that only the journal knows its position.
func leaveSource(a *harness.Agent, server *harness.NATSServer) func(*harness.Agent) {
	server.Publisher()("events.created", "finished")
	a.WantJobs("sourced", "finished")
	server.AwaitStored("FL_Q_sourced", 0)
	return func(a *harness.Agent) {
		server.Publisher()("events.created", "new")
		a.WantJobs("sourced", "new")
	}
}
