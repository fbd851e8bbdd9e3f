//go:build long

package upgrade

import (
	"fmt"
	"net/http"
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

var schedulesEventsLocksAndSources = storeCase{
	name: "features", writers: releasesSince(harness.WithEvents), eachServer: true,
	leave: func(s *stage) {
		s.server.CreateStream("EVENTS", "events.>")
		a := s.startWith("drain_timeout: 0s", featuresFile)
		leaveSchedules(a)
		leaveEvents(a, s.server)
		leaveLocks(a)
		leaveSource(a, s.server)
		a.Stop()
	},
	find: func(s *stage) {
		a := s.start(featuresFile)
		findSchedules(a)
		findEvents(a)
		findLocks(a)
		findSource(a, s.server)
	},
}

func TestSchedulesEventsLocksAndSourcesSurviveAChangeOfRelease(t *testing.T) {
	schedulesEventsLocksAndSources.changeRelease(t)
}

// leaveSchedules leaves two schedules that have ticked, and a deleted one.
func leaveSchedules(a *harness.Agent) {
	a.SetSchedule("acme", "call", "payload", api.HeaderEvery, "1s")
	a.SetSchedule("acme", "deleted", "", api.HeaderEvery, "1s")
	for _, name := range []string{"file", "call", "deleted"} {
		a.AwaitTick("acme", name, time.Time{})
	}
	a.DeleteSchedule("acme", "deleted")
}

func findSchedules(a *harness.Agent) {
	t := a.T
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

// leaveEvents leaves finished events, events in the queue, and one that waits for room.
func leaveEvents(a *harness.Agent, server *harness.NATSServer) {
	a.WantJobs("subscriber", a.EmitAll("orders.created", "finished", 2)...)
	server.AwaitStored("FL_Q_subscriber", 0)
	a.EmitAll("orders.created", "waiting", 3)
	server.AwaitStored("FL_Q_subscriber", 2)
}

func findEvents(a *harness.Agent) {
	a.WantJobs("subscriber", append([]string{"waiting0", "waiting1", "waiting2"}, a.EmitAll("orders.created", "new", 1)...)...)
}

// leaveLocks leaves a lock whose holder was given back, and a job that waits for it.
func leaveLocks(a *harness.Agent) {
	a.Publish("locked", "holder", api.HeaderKey, "acme", api.HeaderLock, "doc")
	a.App("locked").Hold(1)
	a.Publish("locked", "next", api.HeaderKey, "globex", api.HeaderLock, "doc")
}

func findLocks(a *harness.Agent) {
	t := a.T
	app := a.App("locked")
	for _, want := range []string{"[holder]", "[next]"} {
		held := app.Hold(1)
		harness.Equal(t, "the job with the lock", fmt.Sprint(harness.Payloads(held)), want)
		app.WantEmpty()
		harness.Equal(t, "ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	}
}

// leaveSource leaves a source whose copies have all been removed, so that only the journal knows its position.
func leaveSource(a *harness.Agent, server *harness.NATSServer) {
	server.Publisher()("events.created", "finished")
	a.WantJobs("sourced", "finished")
	server.AwaitStored("FL_Q_sourced", 0)
}

func findSource(a *harness.Agent, server *harness.NATSServer) {
	server.Publisher()("events.created", "new")
	a.WantJobs("sourced", "new")
}
