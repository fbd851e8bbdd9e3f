//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A sourcedQueue is q, fed by the stream EVENTS.
type sourcedQueue struct {
	*harness.NATSServer
	settings harness.Settings
	agent    *harness.Agent
}

func startSourced(t *testing.T, s *harness.NATSServer, more string) *sourcedQueue {
	t.Helper()
	s.CreateStream("EVENTS", "events.>")
	yaml := `queues: [{name: q, priority_levels: 2, fair_share: true, dedup_window: 1s, ` + more +
		`sources: [{stream: EVENTS, subject: "events.*.>", key: "{{wildcard(1)}}", priority: 1}]}]
capsules: [{name: q, queues: [q], concurrency: 1000}]
`
	q := &sourcedQueue{NATSServer: s, settings: harness.Settings{NATS: s.URL, YAML: yaml}}
	q.agent = harness.StartAgent(t, q.settings)
	return q
}

// runOnly publishes events of three tenants, and wants them to run and nothing else. Each tenant's jobs run in order, so a repeat of an
// earlier event would come first.
func (q *sourcedQueue) runOnly(n int, name string) {
	q.T.Helper()
	events := harness.BatchJobs(n, name, harness.BatchJob{})
	q.Flood(n, func(i int) string { return fmt.Sprintf("events.t%d.created", i%3) }, func(i int) string { return events[i].Data })
	app, missing := q.agent.App("q"), map[string]bool{}
	for _, e := range events {
		missing[e.Data] = true
	}
	harness.Eventually(q.T, "the events have run", 2*harness.Timeout, func() bool {
		got, _ := app.TryPull(100, time.Second)
		for _, text := range harness.Payloads(got) {
			if !missing[text] {
				q.T.Fatalf("%s runs again", text)
			}
			delete(missing, text)
		}
		app.Ack(got...)
		app.Flush()
		return len(missing) == 0
	})
	q.AwaitStored("FL_Q_q", 0)
}

// whileStopped does something while no agent runs.
func (q *sourcedQueue) whileStopped(do func()) {
	q.T.Helper()
	q.agent.Stop()
	do()
	q.agent = harness.StartAgent(q.T, q.settings)
}

func TestASourceKeepsItsPosition(t *testing.T) {
	harness.Parallel(t)
	for name, event := range map[string]func(*sourcedQueue){
		"restart": func(q *sourcedQueue) { q.Restart(func() {}) },
		"upgrade": func(q *sourcedQueue) { q.whileStopped(func() { q.Restart(func() { q.Binary = harness.NATSBinary }) }) },
		"restore": func(q *sourcedQueue) {
			q.whileStopped(func() {
				o := q.Operator()
				for _, stream := range []string{"EVENTS", "FL_J_q", "FL_Q_q"} {
					o.Restore(o.Backup(stream))
				}
			})
		},
		"another level": func(q *sourcedQueue) {
			q.whileStopped(func() { q.settings.YAML = strings.Replace(q.settings.YAML, "priority: 1", "priority: 0", 1) })
		},
		// The new stream gives the same sequences to other events.
		"source created anew": func(q *sourcedQueue) {
			q.Operator().Request("$JS.API.STREAM.DELETE.EVENTS", nil)
			q.CreateStream("EVENTS", "events.>")
			q.Restart(func() {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "restore" {
				harness.Slow(t)
			}
			harness.Parallel(t)
			harness.OnEachServer(t, func(t *testing.T, s *harness.NATSServer) {
				q := startSourced(t, s, "")
				q.runOnly(500, "before")
				event(q)
				q.runOnly(6, "after")
			})
		})
	}
}

// Nobody has read these jobs, so only the scan can have found the position.
func TestPurgedEventsStayPurged(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, s *harness.NATSServer) {
		q := startSourced(t, s, "")
		q.whileStopped(func() {
			q.Flood(5000, func(int) string { return "events.t0.created" }, func(int) string { return "purged" })
			q.AwaitStored("FL_Q_q", 5000)
		})
		q.agent.MustRun("purge", "q", "--yes")
		q.AwaitStored("FL_Q_q", 0)
		q.whileStopped(func() { o := q.Operator(); o.Restore(o.Backup("FL_Q_q")) })
		q.runOnly(6, "after")
	})
}

func TestASourceKeepsItsPositionUnderAnotherStreamLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartClusterOf(t, harness.OldestNATS(t))
	q := startSourced(t, c.NATSServer, "storage: {replicas: 3}, ")
	q.runOnly(500, "before")
	before := c.Leader("FL_Q_q")
	c.Operator().Request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", nil)
	harness.Eventually(t, "another server leads the stream", harness.Timeout, func() bool { return c.Leader("FL_Q_q") != before })
	q.runOnly(6, "after")
}

// Finished jobs count towards the limit until they are removed, and they lie behind a job that still runs.
func TestFinishedJobsDoNotStopASourceAtATenantsLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, s *harness.NATSServer) {
		q := startSourced(t, s, "limits: {max_messages_per_key: 5}, ")
		q.agent.Publish("q", "long", api.HeaderKey, "other")
		q.agent.App("q").Hold(1)
		events := harness.BatchJobs(8, "event", harness.BatchJob{})
		q.Flood(len(events), func(int) string { return "events.acme.created" }, func(i int) string { return events[i].Data })
		harness.Equal(t, "other jobs", len(q.agent.WantRun(events)), 0)
	})
}
