//go:build long

package behaviour

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// accountWith returns server settings that put all clients into an account with JetStream limits.
func accountWith(limits string) string {
	return "accounts: {APP: {jetstream: {" + limits + "}, users: [{user: app, password: app}]}}\nno_auth_user: app\n"
}

// quickstartQueues returns the queues and capsules of the quickstart's file.
func quickstartQueues(t *testing.T) string {
	t.Helper()
	_, rest, _ := strings.Cut(harness.ReadText(t, "../../examples/quickstart/fairlead.yaml"), "\nqueues:")
	return "queues:" + rest
}

// useEveryStream takes a large job through delay, dead letters and retry in the agent's first queue, and pauses that.
func useEveryStream(t *testing.T, a *harness.Agent) {
	t.Helper()
	var status api.AgentStatus
	a.Get("/v1/status", &status)
	worker, queue := a.App(status.Capsules[0].Name), status.Capsules[0].Queues[0].Name
	large := strings.Repeat("x", 250<<10)
	a.Publish(queue, large, "Fairlead-Delay", "100ms")
	harness.Equal(t, "the reject", a.SettleOne(worker.Hold(1)[0], api.Settlement{Result: "reject"}), api.StatusOK)
	harness.Eventually(t, "there is a dead letter", harness.Timeout, func() bool { return a.Queue(queue).Dead == 1 })
	a.MustRun("pause", queue)
	a.MustRun("dead", "retry", queue, "--all")
	a.MustRun("resume", queue)
	harness.Equal(t, "the retried job's size", len(harness.Payloads(worker.Take(1, 1))[0]), len(large))
	if warnings := a.Warnings(); len(warnings) > 0 {
		t.Errorf("warnings: %q", warnings)
	}
}

func TestTheQuickstartInALimitedAccount(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, limits := range map[string]string{
		"small account": accountWith("max_bytes_required: true, max_streams: 10, max_file: 100MB"),
		"small streams": accountWith("max_bytes_required: true, max_streams: 10, disk_max_stream_bytes: 8MB"),
		"small server":  accountWith("max_bytes_required: true, max_streams: 10") + "jetstream: {max_file_store: 200MB}",
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATSWith(t, "max_payload: 256KB\n"+limits)
			file := harness.NewIdentity(t, "url: "+server.URL, quickstartQueues(t))
			a := file.RunWithSetup(t)
			useEveryStream(t, a)
			a.MustRun("validate", "--connect", "--config", file.File)
			a.Stop()
			if log := file.RunWithSetup(t).Stderr.String(); strings.Contains(log, "updated a stream") {
				t.Errorf("a restart changed a stream:\n%s", log)
			}
		})
	}
}

func TestValidateFailsWhereSetupDoes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const shortWindow = "jetstream: {limits: {duplicate_window: 30s}}"
	for name, c := range map[string]struct{ server, queue, want string }{
		"enough streams":  {accountWith("max_streams: 5"), "", ""},
		"too few streams": {accountWith("max_streams: 4"), "", "max_streams"},
		"enough bytes":    {accountWith("max_file: 100MB, max_bytes_required: true"), "limits: {max_bytes: 90MiB}", ""},
		"account bytes":   {accountWith("max_file: 100MB"), "limits: {max_bytes: 60MiB}, storage: {delayed_bytes: 60MiB}", "the NATS account has"},
		"stream bytes":    {accountWith("disk_max_stream_bytes: 10MB"), "limits: {max_bytes: 60MiB}", "max stream bytes"},
		"server bytes":    {"jetstream: {max_file_store: 10MB}", "limits: {max_bytes: 60MiB}", "the NATS server does not have"},
		"no memory":       {accountWith("max_mem: 0"), "storage: {type: memory}", "Memory"},
		"replicas":        {"", "storage: {replicas: 3}", "storage.replicas"},
		"long window":     {shortWindow, "", "dedup_window"},
		"short window":    {shortWindow, "dedup_window: 30s", ""},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATSWith(t, c.server)
			file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q, "+c.queue+"}]").File
			stdout, stderr, validated := harness.Command(t, nil, "validate", "--connect", "--config", file)
			if info, err := server.JetStream().AccountInfo(t.Context()); err != nil || info.Streams > 0 {
				t.Errorf("after validate: %+v, %v", info, err)
			}
			_, log, setUp := harness.Command(t, nil, "setup", "--config", file)
			if works := c.want == ""; works != (validated == 0) || works != (setUp == 0) || !strings.Contains(stdout+stderr, c.want) {
				t.Errorf("validate: %d %s%s\nsetup: %d %s", validated, stdout, stderr, setUp, log)
			}
		})
	}
}

func TestTheBucketFollowsTheQueuesReplicas(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartCluster(t).MetaLeader()
	for _, replicas := range []int{1, 3, 5} {
		file := harness.NewIdentity(t, "url: "+server.URL, fmt.Sprintf("queues: [{name: q, storage: {replicas: %d}}]", replicas)).File
		for _, args := range [][]string{{"validate", "--connect"}, {"setup"}} {
			if _, stderr, code := harness.Command(t, nil, append(args, "--config", file)...); (code == 0) != (replicas <= 3) {
				t.Fatalf("%s with %d replicas: exit code %d, %s", args[0], replicas, code, stderr)
			}
		}
		harness.Eventually(t, "the bucket has its replicas", harness.Timeout, func() bool {
			bucket, err := server.JetStream().Stream(t.Context(), "KV_fairlead")
			return err == nil && bucket.CachedInfo().Config.Replicas == min(replicas, 3)
		})
	}
}

func TestADefinitionLargerThanTheServerTakes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	tenants, limit := 10_000, "64KB"
	if harness.AtFullSize() {
		tenants, limit = 100_000, "1MB"
	}
	var list strings.Builder
	for i := range tenants {
		fmt.Fprintf(&list, "%d: p,", i)
	}
	server := harness.StartNATSWith(t, "max_payload: "+limit)
	harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q, revision: 1, priority_levels: 2, plans: {p: {in_flight: 1}}, tenants: {"+list.String()+"}}]").RunWithSetup(t)
	follower := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]").RunWithSetup(t)
	harness.Eventually(t, "the other agent follows it", harness.Timeout, func() bool {
		_, refused := follower.TryPublish("q", "x", "Fairlead-Priority", "1")
		return refused == nil
	})
	follower.App("q").Take(1, 1)
}

func TestAnAgentWithoutABucketConsumerDoesNotLead(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, accountWith("max_consumers: 1"))
	file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]")
	first := file.RunWithSetup(t)
	first.MustRun("pause", "q")
	first.Publish("q", "paused")
	first.Stop()
	js := server.JetStream()
	harness.Eventually(t, "somebody else has the one consumer", harness.Timeout, func() bool {
		_, err := js.CreateConsumer(t.Context(), "KV_fairlead", jetstream.ConsumerConfig{Durable: "other"})
		return err == nil
	})
	a := file.Run(t)
	harness.Eventually(t, "status names the limit", harness.Timeout, func() bool { return strings.Contains(a.MustRun("status"), "max_consumers") })
	worker := a.App("q")
	if got, _ := worker.TryPull(1, time.Second); len(got) > 0 || file.IsReady() {
		t.Errorf("it has served %q; ready: %v", harness.Payloads(got), file.IsReady())
	}
	if err := js.DeleteConsumer(t.Context(), "KV_fairlead", "other"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, "the agent is ready", harness.Timeout, file.IsReady)
	a.MustRun("resume", "q")
	worker.Take(1, 1)
}

// NATS_SERVER_2_11 is the path of such a server.
func TestAServerWithoutSchedulesRefusesDelays(t *testing.T) {
	longtest.BeforeRelease(t)
	harness.Parallel(t)
	server := &harness.NATSServer{T: t, Port: harness.FreePort(t), Dir: harness.TempDir(t), Binary: os.Getenv("NATS_SERVER_2_11")}
	if server.Binary == "" {
		harness.SkipUnlessCI(t, "NATS_SERVER_2_11 names no server")
	}
	server.URL = fmt.Sprintf("nats://127.0.0.1:%d", server.Port)
	server.Start()
	a := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]").RunWithSetup(t)
	if _, refused := a.TryPublish("q", "later", "Fairlead-Delay", "1s"); refused == nil || !strings.Contains(refused.Message, "2.12") {
		t.Errorf("a delay: %v", refused)
	}
	a.Publish("q", "now")
	a.App("q").Take(1, 1)
}
