package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
)

// A subscribedQueue is q, which subscribes to the topic a.
type subscribedQueue struct {
	*natsServer
	settings settings
	agent    *agent
}

func startSubscribed(t *testing.T, s *natsServer, more string) *subscribedQueue {
	t.Helper()
	q := &subscribedQueue{natsServer: s, settings: settings{nats: s.url, yaml: "queues: [{name: q, dedup_window: 100ms, " + more + "subscribe: [a]}]\n"}}
	q.agent = startAgent(t, q.settings)
	return q
}

// runOnly emits events, and wants them to run and nothing else.
func (q *subscribedQueue) runOnly(topic, name string) {
	q.t.Helper()
	eventually(q.t, "the agent stores events", patience, func() bool {
		_, refused := q.agent.tryEmit("not.routed", "")
		return refused == nil
	})
	q.agent.wantJobs("q", q.agent.emitAll(topic, name, 5)...)
	q.awaitStored("FL_Q_q", 0)
}

// change restarts the agent with another configuration.
func (q *subscribedQueue) change(old, new string) {
	q.t.Helper()
	q.agent.stop()
	q.settings.yaml = strings.Replace(q.settings.yaml, old, new, 1)
	q.agent = startAgent(q.t, q.settings)
}

func TestASubscriptionNeitherReplaysNorStalls(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, fault := range map[string]func(*subscribedQueue){
		"restart": func(q *subscribedQueue) { q.restart(func() {}) },
		"other patterns, then a restart": func(q *subscribedQueue) {
			q.agent.emit("b", "before b was subscribed")
			q.change("[a]", `["*"]`)
			q.runOnly("b", "b")
			q.restart(func() {})
		},
		"unsubscribed for a while": func(q *subscribedQueue) {
			q.change("[a]", "[]")
			q.agent.emit("a", "while unsubscribed")
			q.change("[]", "[a]")
		},
		"the event stream is deleted": func(q *subscribedQueue) {
			q.operator().request("$JS.API.STREAM.DELETE.FL_EVENTS", nil)
		},
		"an operator creates it again from sequence 1": func(q *subscribedQueue) {
			q.agent.stop()
			q.operator().request("$JS.API.STREAM.DELETE.FL_EVENTS", nil)
			q.events("FL_EVENTS", "fl.e.>")
			q.agent = startAgent(q.t, q.settings)
		},
		"an id is used again": func(q *subscribedQueue) {
			q.change("queues: [{name: q, dedup_window: 100ms", "events: {max_age: 3s}\nqueues: [{name: q, dedup_window: 1h")
			q.agent.emit("a", "first", api.HeaderID, "17")
			q.agent.wantJobs("q", "first")
			eventually(q.t, "the id is free", patience, func() bool { return !q.agent.emit("a", "second", api.HeaderID, "17").Duplicate })
			q.agent.wantJobs("q", "second")
			q.change("events: {max_age: 3s}\nqueues: [{name: q, dedup_window: 1h", "events: {}\nqueues: [{name: q, dedup_window: 100ms")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEachServer(t, func(t *testing.T, s *natsServer) {
				q := startSubscribed(t, s, "")
				q.runOnly("a", "before")
				fault(q)
				q.runOnly("a", "after")
			})
		})
	}
}

func TestAFullSubscriberLosesNothingInACluster(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startClusterOf(t, oldestNATS(t))
	q := startSubscribed(t, c.natsServer, "storage: {replicas: 3}, limits: {max_messages: 5}, ")
	q.runOnly("a", "before")
	all := q.agent.emitAll("a", "waiting", 12)
	q.agent.awaitSubscription("q", "seven events wait", func(s *api.Subscription) bool { return s.Lag == 7 })
	equal(t, "three replicas", strings.Contains(string(c.operator().request("$JS.API.STREAM.INFO.FL_EVENTS", nil)["config"]), `"num_replicas":3`), true)
	c.operator().request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", nil)
	q.agent.wantJobs("q", all...)
}

func TestARestoreBringsEventsAndSchedulesBack(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		s := settings{nats: server.url, yaml: `queues:
  - {name: q, dedup_window: 100ms, limits: {max_messages: 5}, subscribe: [a]}
  - {name: jobs, limits: {max_schedules_per_key: 5}}
`}
		a := startAgent(t, s)
		a.wantJobs("q", a.emitAll("a", "finished", 5)...)
		server.awaitStored("FL_Q_q", 0)
		unfinished := a.emitAll("a", "unfinished", 8) // three of them are only in the event stream
		a.setSchedule("acme", "sync", "tick", api.HeaderEvery, "1s")
		yearly := a.setSchedule("acme", "report", "its payload", api.HeaderCron, "@yearly")
		dir := backupOf(a)
		newest := a.emit("a", "not in the backup").Seq

		a.kill()
		server.kill()
		s.nats = server.another().url
		restoreWith(t, s, dir)
		a = startAgent(t, s)
		if seq := a.emit("a", "new").Seq; seq <= newest {
			t.Errorf("a new event has sequence %d, and one before the restore had %d", seq, newest)
		}
		a.wantJobs("q", append(unfinished, "new")...)
		equal(t, "no event counts as lost", a.queue("q").Subscription.AgedOutAt.IsZero(), true)
		restored := a.showSchedule("acme", "report")
		equal(t, "the schedule", fmt.Sprint(*restored.Data, restored.NextAt), fmt.Sprint("its payload", yearly.NextAt))
		a.awaitTick("acme", "sync", time.Now())
	})
}

func TestEventsWorkWithExactlyTheirPermissions(t *testing.T) {
	slow(t)
	t.Parallel()
	const web, other = "events: {}\nqueues: [{name: web}]\n", "queues: [{name: other}]\n"
	users := "{user: owner, password: owner}\n"
	for user, granted := range map[string]string{
		"setup": permissionsOf(t, fullSubscriber, "--setup"), "worker": permissionsOf(t, fullSubscriber),
		"websetup": permissionsOf(t, web, "--setup"), "web": permissionsOf(t, web), "other": permissionsOf(t, other),
	} {
		users += fmt.Sprintf("{user: %s, password: %[1]s, %s}\n", user, granted)
	}
	server := startNATSWith(t, "authorization: {users: [\n"+users+"]}", nats.UserInfo("owner", "owner"))
	run := func(user, yaml string, args ...string) {
		t.Helper()
		if _, stderr, code := command(t, nil, append(args, "--config", signedIn(t, user, server.url, yaml).file)...); code != 0 || strings.Contains(stderr, "violation") {
			t.Fatalf("%s of %s: exit code %d, %s", args[0], user, code, stderr)
		}
	}
	run("websetup", web, "setup")
	run("setup", fullSubscriber, "setup")
	run("owner", other, "setup")
	run("worker", fullSubscriber, "validate", "--connect")
	run("web", web, "validate", "--connect")
	worker, emitter := signedIn(t, "worker", server.url, fullSubscriber).run(t), signedIn(t, "web", server.url, web).run(t)
	all := emitter.emitAll("orders.created", "order", 4)
	emitter.emit("orders.created", "with an id", api.HeaderID, "17")
	worker.awaitSubscription("mail", "two events wait", func(s *api.Subscription) bool { return s.Lag == 2 })
	worker.wantJobs("mail", append(all, "with an id")...)
	run("setup", strings.Replace(fullSubscriber, "[orders.created]", "[orders.paid]", 1), "setup")
	eventually(t, "the agent warns that its stream has other patterns", patience, func() bool { return worker.warns("queue mail does not get its events") })
	equal(t, "a log reports a missing permission", strings.Contains(worker.errs.String()+emitter.errs.String(), "violation"), false)

	_, refused := signedIn(t, "other", server.url, other).run(t).tryEmit("orders.created", "")
	if refused == nil || refused.Code != api.CodeBroker || !strings.Contains(refused.Message, "fl.e.") {
		t.Errorf("an agent whose file has no events: %v", refused)
	}
}
