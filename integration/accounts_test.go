package integration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// accountWith returns server settings that put all clients into an account with JetStream limits.
func accountWith(limits string) string {
	return "accounts: {APP: {jetstream: {" + limits + "}, users: [{user: app, password: app}]}}\nno_auth_user: app\n"
}

// fileWith writes a configuration file, given the members of its nats mapping and its queues.
func fileWith(t *testing.T, nats, rest string) identity {
	t.Helper()
	i := identity{dir: folder(t), probes: fmt.Sprintf("127.0.0.1:%d", freePort(t))}
	i.file, i.socket = filepath.Join(i.dir, "fairlead.yaml"), filepath.Join(i.dir, "agent.sock")
	i.write(t, "fairlead.yaml", fmt.Sprintf("nats: {%s}\nlisten: {socket: %s, probes_http: %q, dashboard_http: ''}\nlog: {format: text}\n%s", nats, i.socket, i.probes, rest))
	return i
}

// runWithSetup starts an agent that makes its own streams, and waits until it is ready.
func (i identity) runWithSetup(t *testing.T) *agent {
	t.Helper()
	a := newAgent(t, i.dir, i.socket)
	a.process = start(t, "agent", exec.Command(fairlead, "run", "--config", i.file))
	a.ready()
	eventually(t, "the agent is ready", patience, i.isReady)
	return a
}

func (i identity) isReady() bool {
	answer, err := http.Get("http://" + i.probes + "/readyz")
	if err != nil {
		return false
	}
	_ = answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

func (s *natsServer) accountClient() jetstream.JetStream {
	s.t.Helper()
	js, err := jetstream.New(s.connect())
	if err != nil {
		s.t.Fatal(err)
	}
	return js
}

// quickstartQueues returns the queues and capsules of the quickstart's file.
func quickstartQueues(t *testing.T) string {
	t.Helper()
	_, rest, _ := strings.Cut(readText(t, "../examples/quickstart/fairlead.yaml"), "\nqueues:")
	return "queues:" + rest
}

// useEveryStream takes a large job through delay, dead letters and retry in the agent's first queue, and pauses that.
func useEveryStream(t *testing.T, a *agent) {
	t.Helper()
	var status api.AgentStatus
	a.get("/v1/status", &status)
	worker, queue := a.app(status.Capsules[0].Name), status.Capsules[0].Queues[0].Name
	large := strings.Repeat("x", 250<<10)
	a.publish(queue, large, "Fairlead-Delay", "100ms")
	equal(t, "the reject", a.say(worker.hold(1)[0], api.Settlement{Result: "reject"}), api.StatusOK)
	eventually(t, "there is a dead letter", patience, func() bool { return a.queue(queue).Dead == 1 })
	a.must("pause", queue)
	a.must("dead", "retry", queue, "--all")
	a.must("resume", queue)
	equal(t, "the retried job's size", len(data(worker.take(1, 1))[0]), len(large))
	a.get("/v1/status", &status)
	if len(status.Warnings) > 0 {
		t.Errorf("warnings: %q", status.Warnings)
	}
}

func TestTheQuickstartInALimitedAccount(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, limits := range map[string]string{
		"small account": accountWith("max_bytes_required: true, max_streams: 10, max_file: 100MB"),
		"small streams": accountWith("max_bytes_required: true, max_streams: 10, disk_max_stream_bytes: 8MB"),
		"small server":  accountWith("max_bytes_required: true, max_streams: 10") + "jetstream: {max_file_store: 200MB}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := startNATSWith(t, "max_payload: 256KB\n"+limits)
			file := fileWith(t, "url: "+server.url, quickstartQueues(t))
			a := file.runWithSetup(t)
			useEveryStream(t, a)
			a.must("validate", "--connect", "--config", file.file)
			a.stop()
			if log := file.runWithSetup(t).errs.String(); strings.Contains(log, "updated a stream") {
				t.Errorf("a restart changed a stream:\n%s", log)
			}
		})
	}
}

func TestValidateFailsWhereSetupDoes(t *testing.T) {
	slow(t)
	t.Parallel()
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
			t.Parallel()
			server := startNATSWith(t, c.server)
			file := fileWith(t, "url: "+server.url, "queues: [{name: q, "+c.queue+"}]").file
			stdout, stderr, validated := command(t, nil, "validate", "--connect", "--config", file)
			if info, err := server.accountClient().AccountInfo(t.Context()); err != nil || info.Streams > 0 {
				t.Errorf("after validate: %+v, %v", info, err)
			}
			_, log, setUp := command(t, nil, "setup", "--config", file)
			if works := c.want == ""; works != (validated == 0) || works != (setUp == 0) || !strings.Contains(stdout+stderr, c.want) {
				t.Errorf("validate: %d %s%s\nsetup: %d %s", validated, stdout, stderr, setUp, log)
			}
		})
	}
}

func TestTheBucketFollowsTheQueuesReplicas(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startCluster(t).metaLeader()
	for _, replicas := range []int{1, 3, 5} {
		file := fileWith(t, "url: "+server.url, fmt.Sprintf("queues: [{name: q, storage: {replicas: %d}}]", replicas)).file
		for _, args := range [][]string{{"validate", "--connect"}, {"setup"}} {
			if _, stderr, code := command(t, nil, append(args, "--config", file)...); (code == 0) != (replicas <= 3) {
				t.Fatalf("%s with %d replicas: exit code %d, %s", args[0], replicas, code, stderr)
			}
		}
		eventually(t, "the bucket has its replicas", patience, func() bool {
			bucket, err := server.accountClient().Stream(t.Context(), "KV_fairlead")
			return err == nil && bucket.CachedInfo().Config.Replicas == min(replicas, 3)
		})
	}
}

func TestADefinitionLargerThanTheServerTakes(t *testing.T) {
	slow(t)
	t.Parallel()
	tenants, limit := 10_000, "64KB"
	if atFullSize() {
		tenants, limit = 100_000, "1MB"
	}
	var list strings.Builder
	for i := range tenants {
		fmt.Fprintf(&list, "%d: p,", i)
	}
	server := startNATSWith(t, "max_payload: "+limit)
	fileWith(t, "url: "+server.url, "queues: [{name: q, revision: 1, priority_levels: 2, plans: {p: {in_flight: 1}}, tenants: {"+list.String()+"}}]").runWithSetup(t)
	follower := fileWith(t, "url: "+server.url, "queues: [{name: q}]").runWithSetup(t)
	eventually(t, "the other agent follows it", patience, func() bool {
		_, refused := follower.tryPublish("q", "x", "Fairlead-Priority", "1")
		return refused == nil
	})
	follower.app("q").take(1, 1)
}

func TestAnAgentWithoutABucketConsumerDoesNotLead(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATSWith(t, accountWith("max_consumers: 1"))
	file := fileWith(t, "url: "+server.url, "queues: [{name: q}]")
	first := file.runWithSetup(t)
	first.must("pause", "q")
	first.publish("q", "paused")
	first.stop()
	js := server.accountClient()
	eventually(t, "somebody else has the one consumer", patience, func() bool {
		_, err := js.CreateConsumer(t.Context(), "KV_fairlead", jetstream.ConsumerConfig{Durable: "other"})
		return err == nil
	})
	a := file.run(t)
	eventually(t, "status names the limit", patience, func() bool { return strings.Contains(a.must("status"), "max_consumers") })
	worker := a.app("q")
	if got, _ := worker.tryPull(1, time.Second); len(got) > 0 || file.isReady() {
		t.Errorf("it has served %q; ready: %v", data(got), file.isReady())
	}
	if err := js.DeleteConsumer(t.Context(), "KV_fairlead", "other"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the agent is ready", patience, file.isReady)
	a.must("resume", "q")
	worker.take(1, 1)
}

// NATS_SERVER_2_11 is the path of such a server.
func TestAServerWithoutSchedulesRefusesDelays(t *testing.T) {
	slow(t)
	t.Parallel()
	server := &natsServer{t: t, port: freePort(t), dir: folder(t), binary: os.Getenv("NATS_SERVER_2_11")}
	if server.binary == "" {
		unavailable(t, "NATS_SERVER_2_11 names no server")
	}
	server.url = fmt.Sprintf("nats://127.0.0.1:%d", server.port)
	server.start()
	a := fileWith(t, "url: "+server.url, "queues: [{name: q}]").runWithSetup(t)
	if _, refused := a.tryPublish("q", "later", "Fairlead-Delay", "1s"); refused == nil || !strings.Contains(refused.Message, "2.12") {
		t.Errorf("a delay: %v", refused)
	}
	a.publish("q", "now")
	a.app("q").take(1, 1)
}
