package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// oldestNATS returns the binary of the oldest supported server.
func oldestNATS(t *testing.T) string {
	t.Helper()
	binary := os.Getenv("NATS_SERVER_OLDEST")
	if binary == "" {
		unavailable(t, "NATS_SERVER_OLDEST names no server")
	}
	return binary
}

// onEachServer runs a test on the oldest supported server and on the newest one.
func onEachServer(t *testing.T, test func(*testing.T, *natsServer)) {
	for name, binary := range map[string]func(*testing.T) string{"oldest": oldestNATS, "newest": func(*testing.T) string { return natsBinary }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &natsServer{t: t, port: freePort(t), dir: folder(t), binary: binary(t)}
			s.url = fmt.Sprintf("nats://127.0.0.1:%d", s.port)
			s.start()
			test(t, s)
		})
	}
}

// restart stops the server cleanly, does something, and starts it again.
func (s *natsServer) restart(meanwhile func()) {
	s.t.Helper()
	s.signal(sigterm)
	s.wait(patience)
	meanwhile()
	s.start()
}

func (s *natsServer) operator() streamOperator { return streamOperator{s.t, s.connect()} }

// awaitStored waits until a stream holds so many messages.
func (s *natsServer) awaitStored(stream string, n uint64) {
	s.t.Helper()
	o := s.operator()
	eventually(s.t, fmt.Sprint(stream, " holds ", n, " messages"), patience, func() bool {
		var state struct{ Messages uint64 }
		m, err := o.nc.Request("$JS.API.STREAM.INFO."+stream, nil, time.Second)
		var answer struct{ State json.RawMessage }
		return err == nil && json.Unmarshal(m.Data, &answer) == nil && json.Unmarshal(answer.State, &state) == nil && state.Messages == n
	})
}

// A sourcedQueue is q, fed by the stream EVENTS.
type sourcedQueue struct {
	*natsServer
	settings settings
	agent    *agent
}

func startSourced(t *testing.T, s *natsServer, more string) *sourcedQueue {
	t.Helper()
	s.events("EVENTS", "events.>")
	yaml := `queues: [{name: q, priority_levels: 2, fair_share: true, dedup_window: 1s, ` + more +
		`sources: [{stream: EVENTS, subject: "events.*.>", key: "{{wildcard(1)}}", priority: 1}]}]
capsules: [{name: q, queues: [q], concurrency: 1000}]
`
	q := &sourcedQueue{natsServer: s, settings: settings{nats: s.url, yaml: yaml}}
	q.agent = startAgent(t, q.settings)
	return q
}

// runOnly publishes events of three tenants, and wants them to run and nothing else. Each tenant's jobs run in order, so a repeat of an
// earlier event would come first.
func (q *sourcedQueue) runOnly(n int, name string) {
	q.t.Helper()
	events := notes(n, name, note{})
	q.flood(n, func(i int) string { return fmt.Sprintf("events.t%d.created", i%3) }, func(i int) string { return events[i].Data })
	app, missing := q.agent.app("q"), map[string]bool{}
	for _, e := range events {
		missing[e.Data] = true
	}
	eventually(q.t, "the events have run", 2*patience, func() bool {
		got, _ := app.tryPull(100, time.Second)
		for _, text := range data(got) {
			if !missing[text] {
				q.t.Fatalf("%s runs again", text)
			}
			delete(missing, text)
		}
		app.ack(got...)
		app.flush()
		return len(missing) == 0
	})
	q.awaitStored("FL_Q_q", 0)
}

// whileStopped does something while no agent runs.
func (q *sourcedQueue) whileStopped(do func()) {
	q.t.Helper()
	q.agent.stop()
	do()
	q.agent = startAgent(q.t, q.settings)
}

func TestASourceKeepsItsPosition(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*sourcedQueue){
		"restart": func(q *sourcedQueue) { q.restart(func() {}) },
		"upgrade": func(q *sourcedQueue) { q.whileStopped(func() { q.restart(func() { q.binary = natsBinary }) }) },
		"restore": func(q *sourcedQueue) {
			q.whileStopped(func() {
				o := q.operator()
				for _, stream := range []string{"EVENTS", "FL_J_q", "FL_Q_q"} {
					o.restore(o.backup(stream))
				}
			})
		},
		"another level": func(q *sourcedQueue) {
			q.whileStopped(func() { q.settings.yaml = strings.Replace(q.settings.yaml, "priority: 1", "priority: 0", 1) })
		},
		// The new stream gives the same sequences to other events.
		"source created anew": func(q *sourcedQueue) {
			q.operator().request("$JS.API.STREAM.DELETE.EVENTS", nil)
			q.events("EVENTS", "events.>")
			q.restart(func() {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "restore" {
				slow(t)
			}
			t.Parallel()
			onEachServer(t, func(t *testing.T, s *natsServer) {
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
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, s *natsServer) {
		q := startSourced(t, s, "")
		q.whileStopped(func() {
			q.flood(5000, func(int) string { return "events.t0.created" }, func(int) string { return "purged" })
			q.awaitStored("FL_Q_q", 5000)
		})
		q.agent.must("purge", "q", "--yes")
		q.awaitStored("FL_Q_q", 0)
		q.whileStopped(func() { o := q.operator(); o.restore(o.backup("FL_Q_q")) })
		q.runOnly(6, "after")
	})
}

func TestASourceKeepsItsPositionUnderAnotherStreamLeader(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startClusterOf(t, oldestNATS(t))
	q := startSourced(t, c.natsServer, "storage: {replicas: 3}, ")
	q.runOnly(500, "before")
	before := c.leader("FL_Q_q")
	c.operator().request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", nil)
	eventually(t, "another server leads the stream", patience, func() bool { return c.leader("FL_Q_q") != before })
	q.runOnly(6, "after")
}

// Finished jobs count towards the limit until they are removed, and they lie behind a job that still runs.
func TestFinishedJobsDoNotStopASourceAtATenantsLimit(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, s *natsServer) {
		q := startSourced(t, s, "limits: {max_messages_per_key: 5}, ")
		q.agent.publish("q", "long", api.HeaderKey, "other")
		q.agent.app("q").hold(1)
		events := notes(8, "event", note{})
		q.flood(len(events), func(int) string { return "events.acme.created" }, func(i int) string { return events[i].Data })
		equal(t, "other jobs", len(q.agent.wantRun(events)), 0)
	})
}
