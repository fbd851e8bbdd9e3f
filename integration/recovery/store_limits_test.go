//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestALimitOfSubscriptionsIsNamed(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	queues := func(n int) (yaml string) {
		for i := range n {
			yaml += fmt.Sprintf("- {name: q%d, dead_letters: {enabled: false}}\n", i)
		}
		return "queues:\n" + yaml
	}
	server := harness.StartNATSWith(t, "max_subscriptions: 50\n")
	many := harness.NewIdentity(t, "url: "+server.URL, queues(16))
	if stdout, stderr, code := harness.Command(t, nil, "validate", "--connect", "--config", many.File); code == 0 || !strings.Contains(stdout+stderr, "max_subscriptions") {
		t.Errorf("validate: exit code %d: %s%s", code, stdout, stderr)
	}
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: queues(16)})
	harness.Eventually(t, "status names the limit", harness.Timeout, func() bool { return a.HasWarning("max_subscriptions", "restart") })
	a.Kill()

	const most = 12 // that validate accepts
	few := harness.NewIdentity(t, "url: "+server.URL+", prefix: few", "coordination: {bucket: few}\n"+queues(most))
	a = few.RunWithSetup(t)
	a.MustRun("validate", "--connect", "--config", few.File)
	for i := range most {
		queue := fmt.Sprint("q", i)
		a.Publish(queue, "job")
		a.App(queue).Take(1, 1)
	}
	harness.Equal(t, "a warning with few queues", a.HasWarning("max_subscriptions"), false)

	for i := range 50 {
		answer, err := a.Client().Get(fmt.Sprint("http://agent/v1/topics/t", i))
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if answer.StatusCode == http.StatusServiceUnavailable {
			return
		}
	}
	t.Error("subscribers beyond the limit were told that they had subscribed")
}

func TestTenantsRecordsLeaveRoomInTheBucket(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "coordination: {max_bytes: 1MiB}\n" +
			"queues: [{name: q, fair_share: true, plans: {free: {}, gold: {weight: 2}}}]\n"})
		a.MustRun("wait")
		server.Publisher()("$KV.fairlead.filler", strings.Repeat("x", 700<<10)) // saves 3,000 sign-ups
		key := func(i int) string { return fmt.Sprintf("%0120d", i) }
		assign := func(i int, plan string) *api.Error {
			return a.AdminCall("PUT", "/v1/queues/q/keys/"+key(i)+"/plan", `{"plan":"`+plan+`"}`, new(api.KeyPlan))
		}
		var refused *api.Error
		n := 0
		for ; refused == nil; n++ {
			refused = assign(n, "free")
		}
		t.Logf("plan %d: %v", n, refused)
		if n < 200 || refused.Reason != "bucket_full" || !strings.Contains(refused.Message, "coordination.max_bytes") {
			t.Errorf("plan %d was refused with %v, reason %q", n, refused, refused.Reason)
		}
		if refused := a.AdminCall("PUT", "/v1/queues/q/keys/"+key(n)+"/weight", `{"weight":2}`, new(api.KeyWeight)); refused == nil {
			t.Error("a new weight was accepted")
		}
		before := server.StoredIn("KV_fairlead")
		for i := range 100 { // each would leave a delete marker
			a.AdminCall("DELETE", "/v1/queues/q/keys/"+key(n+i)+"/plan", "", new(api.KeyPlan))
		}
		if grown := server.StoredIn("KV_fairlead") - before; grown >= 100 {
			t.Errorf("deleting plans that do not exist added %d records", grown)
		}
		a.MustRun("pause", "q", "--key", key(0))
		a.MustRun("pause", "q")
		harness.Equal(t, "changing a plan", assign(0, "gold"), nil)
		for i := range 100 {
			harness.Equal(t, "deleting a plan", a.AdminCall("DELETE", "/v1/queues/q/keys/"+key(i)+"/plan", "", new(api.KeyPlan)), nil)
		}
		harness.Equal(t, "a new plan after that", assign(n, "free"), nil)
	})
}

func TestAStreamWithoutALeaderIsNotCalledMissing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: q, storage: {replicas: 3}}]\n"})
	harness.Eventually(t, "the queue takes a job", harness.Timeout, func() bool { _, refused := a.TryPublish("q", "job"); return refused == nil })
	harness.Eventually(t, "the queue is set up", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	c.Leader("FL_DEAD_q")
	js := c.JetStream()
	stream, err := js.Stream(t.Context(), "FL_DEAD_q")
	if err != nil {
		t.Fatal(err)
	}
	single := stream.CachedInfo().Config
	single.Replicas = 1
	if _, err := js.UpdateStream(t.Context(), single); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, "the dead letters have one server", harness.Timeout, func() bool {
		info, err := stream.Info(t.Context())
		return err == nil && info.Cluster.Leader != "" && len(info.Cluster.Replicas) == 0
	})
	c.Leader("FL_DEAD_q").Kill()
	harness.Eventually(t, "status says that the stream is unavailable", harness.Timeout, func() bool {
		jobs, _ := a.App("q").TryPull(1, 0)
		for _, job := range jobs {
			a.SettleOne(job, api.Settlement{Result: api.Reject})
		}
		if strings.Contains(a.Stderr.String(), "is missing") {
			t.Fatal("the log calls the stream missing")
		}
		return a.HasWarning("FL_DEAD_q is unavailable")
	})
	harness.Eventually(t, "validate says the same", harness.Timeout, func() bool {
		stdout, stderr, _ := harness.Command(t, nil, "validate", "--connect", "--config", a.Dir+"/fairlead.yaml")
		return strings.Contains(stdout+stderr, "FL_DEAD_q is unavailable")
	})
}
