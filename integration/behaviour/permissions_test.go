//go:build long

package behaviour

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// allFeatures is a file whose agent needs every permission that there is.
const allFeatures = `
queues:
  - name: jobs
    priority_levels: 3
    fair_share: true
    concurrency_per_key: 2
    dead_letters: {max_per_key: 5}
    steps: true
    sources: [{stream: EVENTS, subject: "events.*.>", key: "{{wildcard(1)}}"}]
  - {name: strict, single_active_consumer: true, dedup_window: 1s, limits: {max_messages: 2}, dead_letters: {enabled: false}}
  - {name: ring, priority_levels: 3, fair_share: true, limits: {max_messages: 3, overflow: ring}, dead_letters: {evicted: true}, plans: {free: {in_flight: 1}}}
capsules:
  - {name: main, queues: [jobs, ring], concurrency: 20}
  - {name: strict, queues: [strict]}
`

// permissions is what the command prints for a file.
func permissions(t *testing.T, flags ...string) string {
	t.Helper()
	return harness.PermissionsOf(t, allFeatures, flags...)
}

// An agent whose identity has what "permissions" prints does everything, the setup with what "permissions --setup" prints;
// and everything that is printed is used.
func TestAgentsDoEverythingWithExactlyTheirPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, fmt.Sprintf(`
trace: true
max_traced_msg_len: 16
authorization: {users: [
  {user: owner, password: owner}
  {user: setup, password: setup, %s}
  {user: worker, password: worker, %s}
]}`, permissions(t, "--setup"), permissions(t)), nats.UserInfo("owner", "owner"))
	server.CreateStream("EVENTS", "events.>")
	setup, worker := harness.NewUserIdentity(t, "setup", server.URL, allFeatures), harness.NewUserIdentity(t, "worker", server.URL, allFeatures)

	for range 2 { // again changes nothing
		if _, stderr, code := harness.Command(t, nil, "setup", "--config", setup.File); code != 0 || strings.Contains(stderr, "permissions violation") {
			t.Fatalf("setup: exit code %d, %s", code, stderr)
		}
	}
	if _, stderr, code := harness.Command(t, nil, "validate", "--config", worker.File, "--connect"); code != 0 {
		t.Errorf("validate --connect: exit code %d, %s", code, stderr)
	}
	raise := func(i harness.Identity) {
		i.Write(t, "fairlead.yaml", strings.Replace(harness.ReadText(t, i.File), "max_messages: 3", "max_messages: 4", 1))
	}
	raise(setup)
	raise(worker)
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", setup.File); code != 0 {
		t.Fatalf("setup of what has changed: exit code %d, %s", code, stderr)
	}

	before := len(server.Stderr.String()) // validate uses all
	a := worker.Run(t)
	useEveryFeature(t, server, a, worker.Probes)
	other := harness.NewUserIdentity(t, "worker", server.URL, allFeatures)
	raise(other)
	other.Write(t, "fairlead.yaml", strings.Replace(harness.ReadText(t, other.File), "agent: {id: worker}", "agent: {id: other}", 1))
	b := other.Run(t)
	b.Publish("jobs", "through the other agent")
	b.App("main").Take(1, 1) // it asks the leader, which is the first one
	for _, agent := range []*harness.Agent{b, a} {
		agent.Stop()
		if log := agent.Stderr.String(); strings.Contains(strings.ToLower(log), "permissions violation") {
			t.Errorf("something is missing:\n%s", harness.Tail(log))
		}
	}
	unused := map[string]harness.Permission{}
	for _, p := range harness.ParsePermissions(permissions(t)) {
		unused[p.Direction+" "+anyQueue(p.Subject)] = p
	}
	if len(unused) < 35 {
		t.Fatalf("only %d permissions", len(unused))
	}
	for _, seldom := range []string{
		"$JS.API.INFO",                                                                                 // validate alone asks for it
		"$JS.API.STREAM.INFO.FL_J_QUEUE",                                                               // validate looks at it, and an agent when somebody has deleted it
		"$JS.API.STREAM.PURGE.FL_J_QUEUE",                                                              // minutes later, when the journal has grown
		"$JS.API.STREAM.INFO.EVENTS",                                                                   // when NATS copies a source's messages again
		"$JS.API.STREAM.MSG.GET.EVENTS",                                                                // the same
		"$JS.API.CONSUMER.CREATE.FL_SCHEDULES_QUEUE.>", "$JS.API.CONSUMER.DELETE.FL_SCHEDULES_QUEUE.*", // a leader of many schedules
		"$JS.API.CONSUMER.MSG.NEXT.FL_SCHEDULES_QUEUE.*",                                       // the same
		"$JS.API.CONSUMER.CREATE.FL_STEPS_QUEUE.>", "$JS.API.CONSUMER.DELETE.FL_STEPS_QUEUE.*", // the sweep, every ten seconds
		"$JS.API.CONSUMER.MSG.NEXT.FL_STEPS_QUEUE.*", // the same
		"$JS.API.STREAM.PURGE.KV_fairlead",           // when NATS is full
		"$JS.FC.KV_fairlead.>",                       // when the server asks for it, with much in the bucket
		"$JS.FC.*.*.KV_fairlead.>",                   // the same, on a server with js_ack_fc_v2
	} {
		delete(unused, "publish "+seldom)
	}
	forget := func() (left int) {
		used := tracedSubjects(server.Stderr.String()[before:])
		for what, p := range unused {
			if slices.ContainsFunc(used, func(u harness.Permission) bool { return u.Direction == p.Direction && covers(p.Subject, u.Subject) }) {
				delete(unused, what)
			}
		}
		return len(unused)
	}
	for end := harness.Uptime() + 5*time.Second; forget() > 0 && harness.Uptime() < end; { // the last lines of the server's log may still be on their way
		time.Sleep(50 * time.Millisecond)
	}
	for _, what := range slices.Sorted(maps.Keys(unused)) {
		t.Errorf("nothing has used the permission to %s (%s)", what, unused[what].Why)
	}
}

// An agent that never leads a queue needs fewer rights, and does everything while another one leads.
func TestAnAgentThatNeverLeads(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	follows := "coordination: {lead: false}" + allFeatures
	rights := harness.PermissionsOf(t, follows)
	if few, all := len(harness.ParsePermissions(rights)), len(harness.ParsePermissions(permissions(t))); few > all-25 {
		t.Errorf("%d permissions instead of %d", few, all)
	}
	server := harness.StartNATSWith(t, fmt.Sprintf("trace: true\nmax_traced_msg_len: 16\nauthorization: {users: [{user: owner, password: owner}, {user: follower, password: follower, %s}]}", rights),
		nats.UserInfo("owner", "owner"))
	server.CreateStream("EVENTS", "events.>")
	owner, follower := harness.NewUserIdentity(t, "owner", server.URL, allFeatures), harness.NewUserIdentity(t, "follower", server.URL, follows)
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", owner.File); code != 0 {
		t.Fatalf("setup: exit code %d, %s", code, stderr)
	}
	if _, stderr, code := harness.Command(t, nil, "validate", "--config", follower.File, "--connect"); code != 0 {
		t.Errorf("validate --connect: exit code %d, %s", code, stderr)
	}
	a := follower.Run(t)
	a.Publish("jobs", "first")
	if got, _ := a.App("main").TryPull(1, 3*time.Second); len(got) > 0 {
		t.Errorf("%q came although nobody leads", harness.Payloads(got))
	}
	a.AwaitIdleReason("no agent leads the queue")
	leader := owner.Run(t)
	a.App("main").Take(1, 1)
	harness.Equal(t, "who leads", a.Queue("jobs").Leader, "owner")
	useEveryFeature(t, server, a, follower.Probes)
	a.Stop()
	leader.Stop()
	if log := a.Stderr.String(); strings.Contains(strings.ToLower(log), "permissions violation") {
		t.Errorf("something is missing:\n%s", harness.Tail(log))
	}
}

var (
	queueNamesOf = regexp.MustCompile(`\b(jobs|strict|ring)\b|(_)(jobs|strict|ring)\b`)
	traceLine    = regexp.MustCompile(`user:worker" - <<- \[(H?PUB|SUB) (\S+)`)
)

// anyQueue is a permission of whichever queue.
func anyQueue(subject string) string { return queueNamesOf.ReplaceAllString(subject, "${2}QUEUE") }

// covers reports whether a permission, of whichever queue, allows a subject.
func covers(pattern, subject string) bool {
	p, s := strings.Split(anyQueue(pattern), "."), strings.Split(anyQueue(subject), ".")
	for i := range p {
		switch {
		case p[i] == ">":
			return len(s) > i
		case i >= len(s) || p[i] != "*" && p[i] != s[i]:
			return false
		}
	}
	return len(p) == len(s)
}

// tracedSubjects are the subjects that the worker's identity has used, as the server saw it.
func tracedSubjects(log string) (list []harness.Permission) {
	seen := map[harness.Permission]bool{}
	for _, m := range traceLine.FindAllStringSubmatch(log, -1) {
		p := harness.Permission{Direction: "publish", Subject: m[2]}
		if m[1] == "SUB" {
			p.Direction = "subscribe"
		}
		if !seen[p] {
			seen[p] = true
			list = append(list, p)
		}
	}
	return list
}

// useEveryFeature does all that apps and operators can do.
func useEveryFeature(t *testing.T, server *harness.NATSServer, a *harness.Agent, probes string) {
	t.Helper()
	publish := server.Publisher()
	app := a.App("main")
	const many = 10 // the first lookup reads them with a consumer
	for i := range many {
		a.Publish("jobs", "indexed", api.HeaderID, fmt.Sprint("indexed-", i))
	}
	a.MustRun("job", "jobs", "--id", "indexed-0")
	a.Get("/v1/queues/jobs/jobs?id=indexed-0&payload=true", new(api.JobList))
	news := subscribe(a, "news")
	broadcast(a, "news", "x")
	news.Next()
	app.Take(many, 1)

	a.Publish("jobs", "low", api.HeaderPriority, "2", api.HeaderKey, "acme")
	a.Publish("jobs", "high", api.HeaderPriority, "0", api.HeaderKey, "acme")
	a.Publish("jobs", "twice", api.HeaderID, "1")
	publish("events.acme.created", "event")
	publish("fl.q.jobs.d.acme.odd", "odd")
	app.Take(5, 1)

	// A tenant has messages of plain publishers and of an agent at the default level.
	a.MustRun("pause", "jobs")
	publish("fl.q.jobs.d.acme", "older")
	a.Publish("jobs", "newer", api.HeaderPriority, "1", api.HeaderKey, "acme")
	a.MustRun("resume", "jobs")
	app.Take(2, 1)

	a.Publish("jobs", "later", api.HeaderDelay, "1h", api.HeaderID, "later")
	a.Publish("jobs", "later", api.HeaderDelay, "1h", api.HeaderID, "later")
	a.Publish("jobs", "soon", api.HeaderDelay, "200ms")
	harness.Equal(t, "delayed", string(app.Take(1, 1)[0].Payload()), "soon")
	list := a.MustRun("delayed", "list", "jobs", "-o", "json")
	handle := regexp.MustCompile(`"handle":\s*"([^"]+)"`).FindStringSubmatch(list)
	if handle == nil {
		t.Fatalf("delayed list: %s", list)
	}
	a.MustRun("delayed", "cancel", "jobs", handle[1])

	a.Publish("jobs", "steps", api.HeaderKey, "erased")
	withSteps := app.Pull(1, harness.Timeout)[0]
	a.Step(withSteps, "a", "1")
	harness.Equal(t, "steps", a.Steps(withSteps), "a=1")
	a.SettleOne(withSteps, api.Settlement{Result: api.Snooze, Delay: "1h"})
	a.MustRun("erase", "jobs", "erased", "--yes")

	a.Publish("jobs", "again")
	d := app.Pull(1, harness.Timeout)
	harness.Equal(t, "extend", a.SettleOne(d[0], api.Settlement{Result: api.Extend}), api.StatusOK)
	harness.Equal(t, "nack", a.SettleOne(d[0], api.Settlement{Result: api.Nack, Delay: "50ms"}), api.StatusOK)
	harness.Equal(t, "attempt", app.Take(1, 1)[0].Attempt, 2)
	for range 2 {
		dead := a.Publish("jobs", "dead")
		harness.Equal(t, "reject", a.SettleOne(app.Pull(1, harness.Timeout)[0], api.Settlement{Result: api.Reject}), api.StatusOK)
		a.AwaitDead("jobs", 1)
		a.MustRun("dead", "show", "jobs", fmt.Sprint(dead.Seq))
		a.MustRun("dead", "retry", "jobs", "--all")
		harness.Equal(t, "tried again", string(app.Take(1, 1)[0].Payload()), "dead")
	}
	a.Publish("jobs", "dead")
	harness.Equal(t, "reject", a.SettleOne(app.Pull(1, harness.Timeout)[0], api.Settlement{Result: api.Reject}), api.StatusOK)
	a.AwaitDead("jobs", 1)
	a.MustRun("dead", "purge", "jobs", "--yes")

	for _, level := range []string{"1", "2", "1", "1", "0"} { // the limit was changed to 4; the second one has to go
		a.Publish("ring", "of level "+level, api.HeaderPriority, level)
	}
	a.MustRun("peek", "ring")
	a.MustRun("weight", "ring", "acme", "3")
	a.MustRun("weight", "ring", "acme", "--unset")
	a.MustRun("plan", "ring", "acme", "free")
	a.MustRun("plan", "ring", "acme", "--unset")
	a.Publish("jobs", "erased", api.HeaderKey, "gone", api.HeaderDelay, "1h")
	for _, queue := range []string{"jobs", "strict"} { // with dead letters, and without
		a.MustRun("tenant", queue, "gone")
		a.MustRun("erase", queue, "gone", "--yes")
	}
	for _, name := range []string{"deleted", "erased"} {
		a.MustRun("schedules", "set", "ring", name, "--key", "gone", "--cron", "0 0 29 2 *")
	}
	a.MustRun("schedules", "delete", "ring", "deleted", "--key", "gone")
	a.MustRun("erase", "ring", "gone", "--yes")
	a.MustRun("purge", "ring", "--yes")
	app.WantEmpty()

	// A message becomes due while its queue is full.
	before := len(server.Stderr.String())
	a.Publish("strict", "1")
	a.Publish("strict", "2")
	a.Publish("strict", "3", api.HeaderDelay, "2s")
	harness.Eventually(t, "its copy is refused, and sent again", harness.Timeout, func() bool {
		return strings.Count(server.Stderr.String()[before:], "[HPUB fl.q.strict.") > 3
	})
	strict := a.App("strict")
	strict.Take(3, 1)

	a.MustRun("status")
	a.MustRun("queues")
	a.MustRun("queues", "jobs")
	a.AwaitMetrics(probes, harness.Metrics{"fairlead_ready": 1, "fairlead_tenants{queue=jobs}": 0, "fairlead_dead_letters{queue=jobs}": 0, "fairlead_sample_failures_total": 0})
	if warnings := a.MustRun("status"); strings.Contains(warnings, "warning") {
		t.Errorf("status: %s", warnings)
	}
}

// What an app and an operator are told when the agent lacks a permission: the publisher in its answer, the operator in the
// status and the log, each time by the permission's name.
func TestWhoeverMeetsAMissingPermissionIsTold(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	all := harness.ParsePermissions(permissions(t))
	may := func(user string, not ...string) string {
		left := slices.DeleteFunc(slices.Clone(all), func(p harness.Permission) bool { return slices.Contains(not, p.Direction+" "+p.Subject) })
		if len(left) != len(all)-len(not) {
			t.Fatalf("there are no permissions %q", not)
		}
		return fmt.Sprintf("  {user: %s, password: %s, permissions: {publish: %s, subscribe: %s}}\n", user, user, harness.FormatSubjects("publish", left), harness.FormatSubjects("subscribe", left))
	}
	server := harness.StartNATSWith(t, "authorization: {users: [\n  {user: owner, password: owner}\n"+
		may("publisher", "publish fl.q.jobs.>")+
		may("cleaner", "publish $JS.API.STREAM.PURGE.FL_Q_jobs")+
		may("leader", "publish fl.j.jobs")+
		may("reader", "publish $JS.API.DIRECT.GET.FL_Q_jobs", "subscribe fl.lead.jobs")+
		may("purger", "publish $JS.API.STREAM.PURGE.FL_DEAD_jobs", "publish $KV.fairlead.>")+
		"]}", nats.UserInfo("owner", "owner"))
	server.CreateStream("EVENTS", "events.>")
	if _, stderr, code := harness.Command(t, nil, "setup", "--config", harness.NewUserIdentity(t, "owner", server.URL, allFeatures).File); code != 0 {
		t.Fatalf("setup: exit code %d, %s", code, stderr)
	}
	told := func(a *harness.Agent, subject string) {
		t.Helper()
		harness.Eventually(t, "status names "+subject, harness.Timeout, func() bool { return strings.Contains(a.MustRun("status"), subject) })
		harness.Eventually(t, "the log names "+subject, harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), subject) })
	}
	agentOf := func(user string) *harness.Agent {
		return harness.NewUserIdentity(t, user, server.URL, allFeatures).Run(t)
	}

	a := agentOf("publisher")
	_, refused := a.TryPublish("jobs", "x")
	if refused == nil || refused.Code != api.CodeBroker || !strings.Contains(refused.Message, `"fl.q.jobs.>"`) {
		t.Errorf("publish: %+v", refused)
	}
	if _, stderr, code := harness.Command(t, a, "publish", "jobs", "x"); code != 69 || !strings.Contains(stderr, `"fl.q.jobs.>"`) {
		t.Errorf("publish: exit code %d, %s", code, stderr)
	}
	told(a, `"fl.q.jobs.>"`)
	a.Stop()

	a = agentOf("cleaner")
	a.Publish("jobs", "x")
	a.App("main").Take(1, 1) // finished messages are removed later
	told(a, "$JS.API.STREAM.PURGE.FL_Q_jobs")
	a.Kill()

	a = agentOf("leader")
	a.Publish("jobs", "x")
	harness.Equal(t, "messages without a leader", len(a.App("main").Pull(1, time.Second)), 0)
	told(a, "fl.j.jobs")
	a.Kill()

	a = agentOf("reader")
	if _, stderr, code := harness.Command(t, a, "peek", "jobs"); code != 69 {
		t.Errorf("peek: exit code %d, %s", code, stderr)
	}
	told(a, "$JS.API.DIRECT.GET.FL_Q_jobs")
	told(a, "fl.lead.jobs")
	a.Kill()

	a = agentOf("purger")
	if _, stderr, code := harness.Command(t, a, "dead", "purge", "jobs", "--yes"); code != 69 || !strings.Contains(stderr, "$JS.API.STREAM.PURGE.FL_DEAD_jobs") {
		t.Errorf("dead purge: exit code %d, %s", code, stderr)
	}
	if _, stderr, code := harness.Command(t, a, "pause", "jobs"); code != 69 || !strings.Contains(stderr, "$KV.fairlead.>") {
		t.Errorf("pause: exit code %d, %s", code, stderr)
	}
	told(a, "$KV.fairlead.>")
	a.Kill()
}
