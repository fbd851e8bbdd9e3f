//go:build long

package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A subscribedQueue is q, which subscribes to the topic a.
type subscribedQueue struct {
	*harness.NATSServer
	settings harness.Settings
	agent    *harness.Agent
}

func startSubscribed(t *testing.T, s *harness.NATSServer, more string) *subscribedQueue {
	t.Helper()
	q := &subscribedQueue{NATSServer: s, settings: harness.Settings{NATS: s.URL, YAML: "queues: [{name: q, dedup_window: 100ms, " + more + "subscribe: [a]}]\n"}}
	q.agent = harness.StartAgent(t, q.settings)
	return q
}

// runOnly emits events, and wants them to run and nothing else.
func (q *subscribedQueue) runOnly(topic, name string) {
	q.T.Helper()
	harness.Eventually(q.T, "the agent stores events", harness.Timeout, func() bool {
		_, refused := q.agent.TryEmit("not.routed", "")
		return refused == nil
	})
	q.agent.WantJobs("q", q.agent.EmitAll(topic, name, 5)...)
	q.AwaitStored("FL_Q_q", 0)
}

// change restarts the agent with another configuration.
func (q *subscribedQueue) change(old, new string) {
	q.T.Helper()
	q.agent.Stop()
	q.settings.YAML = strings.Replace(q.settings.YAML, old, new, 1)
	q.agent = harness.StartAgent(q.T, q.settings)
}

func TestASubscriptionNeitherReplaysNorStalls(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, fault := range map[string]func(*subscribedQueue){
		"restart": func(q *subscribedQueue) { q.Restart(func() {}) },
		"other patterns, then a restart": func(q *subscribedQueue) {
			q.agent.Emit("b", "before b was subscribed")
			q.change("[a]", `["*"]`)
			q.runOnly("b", "b")
			q.Restart(func() {})
		},
		"unsubscribed for a while": func(q *subscribedQueue) {
			q.change("[a]", "[]")
			q.agent.Emit("a", "while unsubscribed")
			q.change("[]", "[a]")
		},
		"the event stream is deleted": func(q *subscribedQueue) {
			q.Operator().Request("$JS.API.STREAM.DELETE.FL_EVENTS", nil)
		},
		"an operator creates it again from sequence 1": func(q *subscribedQueue) {
			q.agent.Stop()
			q.Operator().Request("$JS.API.STREAM.DELETE.FL_EVENTS", nil)
			q.CreateStream("FL_EVENTS", "fl.e.>")
			q.agent = harness.StartAgent(q.T, q.settings)
		},
		"an id is used again": func(q *subscribedQueue) {
			q.change("queues: [{name: q, dedup_window: 100ms", "events: {max_age: 3s}\nqueues: [{name: q, dedup_window: 1h")
			q.agent.Emit("a", "first", api.HeaderID, "17")
			q.agent.WantJobs("q", "first")
			harness.Eventually(q.T, "the id is free", harness.Timeout, func() bool { return !q.agent.Emit("a", "second", api.HeaderID, "17").Duplicate })
			q.agent.WantJobs("q", "second")
			q.change("events: {max_age: 3s}\nqueues: [{name: q, dedup_window: 1h", "events: {}\nqueues: [{name: q, dedup_window: 100ms")
		},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			harness.OnEachServer(t, func(t *testing.T, s *harness.NATSServer) {
				q := startSubscribed(t, s, "")
				q.runOnly("a", "before")
				fault(q)
				q.runOnly("a", "after")
			})
		})
	}
}

func TestAFullSubscriberLosesNothingInACluster(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartClusterOf(t, harness.OldestNATS(t))
	q := startSubscribed(t, c.NATSServer, "storage: {replicas: 3}, limits: {max_messages: 5}, ")
	q.runOnly("a", "before")
	all := q.agent.EmitAll("a", "waiting", 12)
	q.agent.AwaitSubscription("q", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 })
	harness.Equal(t, "three replicas", strings.Contains(string(c.Operator().Request("$JS.API.STREAM.INFO.FL_EVENTS", nil)["config"]), `"num_replicas":3`), true)
	c.Operator().Request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", nil)
	q.agent.WantJobs("q", all...)
}

func TestARestoreBringsEventsAndSchedulesBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := harness.Settings{NATS: server.URL, YAML: `queues:
  - {name: q, dedup_window: 100ms, limits: {max_messages: 5}, subscribe: [a]}
  - {name: jobs, limits: {max_schedules_per_key: 5}}
`}
		a := harness.StartAgent(t, s)
		a.WantJobs("q", a.EmitAll("a", "finished", 5)...)
		server.AwaitStored("FL_Q_q", 0)
		unfinished := a.EmitAll("a", "unfinished", 8) // three of them are only in the event stream
		a.SetSchedule("acme", "sync", "tick", api.HeaderEvery, "1s")
		yearly := a.SetSchedule("acme", "report", "its payload", api.HeaderCron, "@yearly")
		dir := backupOf(a)
		newest := a.Emit("a", "not in the backup").Seq

		a.Kill()
		server.Kill()
		s.NATS = startEmptyServer(server).URL
		restoreWith(t, s, dir)
		a = harness.StartAgent(t, s)
		if seq := a.Emit("a", "new").Seq; seq <= newest {
			t.Errorf("a new event has sequence %d, and one before the restore had %d", seq, newest)
		}
		a.WantJobs("q", append(unfinished, "new")...)
		harness.Equal(t, "no event counts as lost", a.Queue("q").Subscription.AgedOutAt.IsZero(), true)
		restored := a.ShowSchedule("acme", "report")
		harness.Equal(t, "the schedule", fmt.Sprint(*restored.Data, restored.NextAt), fmt.Sprint("its payload", yearly.NextAt))
		a.AwaitTick("acme", "sync", time.Now())
	})
}

func TestEventsWorkWithExactlyTheirPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const web, other = "events: {}\nqueues: [{name: web}]\n", "queues: [{name: other}]\n"
	users := "{user: owner, password: owner}\n"
	for user, granted := range map[string]string{
		"setup": harness.PermissionsOf(t, harness.FullSubscriber, "--setup"), "worker": harness.PermissionsOf(t, harness.FullSubscriber),
		"websetup": harness.PermissionsOf(t, web, "--setup"), "web": harness.PermissionsOf(t, web), "other": harness.PermissionsOf(t, other),
	} {
		users += fmt.Sprintf("{user: %s, password: %[1]s, %s}\n", user, granted)
	}
	server := harness.StartNATSWith(t, "authorization: {users: [\n"+users+"]}", nats.UserInfo("owner", "owner"))
	run := func(user, yaml string, args ...string) {
		t.Helper()
		if _, stderr, code := harness.Command(t, nil, append(args, "--config", harness.NewUserIdentity(t, user, server.URL, yaml).File)...); code != 0 || strings.Contains(stderr, "violation") {
			t.Fatalf("%s of %s: exit code %d, %s", args[0], user, code, stderr)
		}
	}
	run("websetup", web, "setup")
	run("setup", harness.FullSubscriber, "setup")
	run("owner", other, "setup")
	run("worker", harness.FullSubscriber, "validate", "--connect")
	run("web", web, "validate", "--connect")
	worker, emitter := harness.NewUserIdentity(t, "worker", server.URL, harness.FullSubscriber).Run(t), harness.NewUserIdentity(t, "web", server.URL, web).Run(t)
	all := emitter.EmitAll("orders.created", "order", 4)
	emitter.Emit("orders.created", "with an id", api.HeaderID, "17")
	worker.AwaitSubscription("mail", "two events wait", func(s *api.Subscription) bool { return s.Lag == 2 })
	worker.WantJobs("mail", append(all, "with an id")...)
	run("setup", strings.Replace(harness.FullSubscriber, "[orders.created]", "[orders.paid]", 1), "setup")
	harness.Eventually(t, "the agent warns that its stream has other patterns", harness.Timeout, func() bool { return worker.HasWarning("queue mail does not get its events") })
	harness.Equal(t, "a log reports a missing permission", strings.Contains(worker.Stderr.String()+emitter.Stderr.String(), "violation"), false)

	_, refused := harness.NewUserIdentity(t, "other", server.URL, other).Run(t).TryEmit("orders.created", "")
	if refused == nil || refused.Code != api.CodeBroker || !strings.Contains(refused.Message, "fl.e.") {
		t.Errorf("an agent whose file has no events: %v", refused)
	}
}
