package integration

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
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
	slow(t)
	t.Parallel()
	for _, commit := range journalReleases[slices.Index(journalReleases, withEvents):] {
		for _, way := range []string{"upgrade from ", "rollback to "} {
			t.Run(way+commit, func(t *testing.T) {
				t.Parallel()
				writer, reader := releasedAgent(t, commit), fairlead
				if way == "rollback to " {
					writer, reader = reader, writer
				}
				onEachServer(t, func(t *testing.T, server *natsServer) { handOverFeatures(t, server, writer, reader) })
			})
		}
	}
}

func handOverFeatures(t *testing.T, server *natsServer, writer, reader string) {
	server.events("EVENTS", "events.>")
	a := startAgent(t, settings{nats: server.url, yaml: "agent: {id: writer, drain_timeout: 0s}" + featuresFile, binary: writer})
	leaves := []func(*agent, *natsServer) func(*agent){leaveSchedules, leaveEvents, leaveLocks, leaveSource}
	var checks []func(*agent)
	for _, leave := range leaves {
		checks = append(checks, leave(a, server))
	}
	a.stop()
	server.restart(func() {})
	a = startAgent(t, settings{id: "reader", nats: server.url, yaml: featuresFile, binary: reader})
	for _, check := range checks {
		check(a)
	}
}

// leaveSchedules leaves two schedules that have ticked, and a deleted one. Like the functions below, it returns the check for the next agent.
func leaveSchedules(a *agent, _ *natsServer) func(*agent) {
	t := a.t
	a.setSchedule("acme", "call", "payload", api.HeaderEvery, "1s")
	a.setSchedule("acme", "deleted", "", api.HeaderEvery, "1s")
	for _, name := range []string{"file", "call", "deleted"} {
		a.awaitTick("acme", name, time.Time{})
	}
	a.deleteSchedule("acme", "deleted")
	return func(a *agent) {
		for _, name := range []string{"file", "call"} {
			a.awaitTick("acme", name, time.Now())
		}
		equal(t, "the schedule's payload", *a.showSchedule("acme", "call").Data, "payload")
		code, _ := a.scheduleCall(http.MethodGet, "/deleted?key=acme", "")
		equal(t, "the status of the deleted schedule", code, http.StatusNotFound)
		seen := map[string]bool{}
		for _, d := range a.app("jobs").take(int(a.queue("jobs").Waiting), 1) {
			equal(t, d.ID+" is a repeat", seen[d.ID], false)
			seen[d.ID] = true
		}
	}
}

// leaveEvents leaves finished events, events in the queue, and one that waits for room.
func leaveEvents(a *agent, server *natsServer) func(*agent) {
	a.wantJobs("subscriber", a.emitAll("orders.created", "finished", 2)...)
	server.awaitStored("FL_Q_subscriber", 0)
	waiting := a.emitAll("orders.created", "waiting", 3)
	server.awaitStored("FL_Q_subscriber", 2)
	return func(a *agent) {
		a.wantJobs("subscriber", append(waiting, a.emitAll("orders.created", "new", 1)...)...)
	}
}

// leaveLocks leaves a lock whose holder was given back, and a job that waits for it.
func leaveLocks(a *agent, _ *natsServer) func(*agent) {
	t := a.t
	a.publish("locked", "holder", api.HeaderKey, "acme", api.HeaderLock, "doc")
	a.app("locked").hold(1)
	a.publish("locked", "next", api.HeaderKey, "globex", api.HeaderLock, "doc")
	return func(a *agent) {
		app := a.app("locked")
		for _, want := range []string{"[holder]", "[next]"} {
			held := app.hold(1)
			equal(t, "the job with the lock", fmt.Sprint(data(held)), want)
			app.empty()
			equal(t, "ack", a.say(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		}
	}
}

// leaveSource leaves a source whose copies have all been removed, so that only the journal knows its position.
func leaveSource(a *agent, server *natsServer) func(*agent) {
	server.publisher()("events.created", "finished")
	a.wantJobs("sourced", "finished")
	server.awaitStored("FL_Q_sourced", 0)
	return func(a *agent) {
		server.publisher()("events.created", "new")
		a.wantJobs("sourced", "new")
	}
}
