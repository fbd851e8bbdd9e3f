//go:build long

package behaviour

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestDevNeedsNoFileAndNoVariable(t *testing.T) {
	harness.Parallel(t)
	tmp := harness.TempDir(t)
	typed := func(args ...string) *harness.Process {
		return harness.Start(t, args[0], exec.Command(harness.Fairlead, args...), "TMPDIR="+tmp)
	}
	if _, err := os.Stat(client.DefaultSocket); err == nil {
		t.Skip("an agent is installed on this machine")
	}
	early := typed("wait")
	a := typed("run", "--dev", "--no-dashboard").DevAgent(t)
	harness.Equal(t, "exit code of a wait that began before the agent", early.Wait(harness.Timeout), 0)
	second := typed("run", "--dev", "--no-dashboard").DevAgent(t)
	harness.WantText(t, second.Stdout.String(), "another dev agent is running")

	for _, p := range []*harness.Process{typed("publish", "emails", "--priority", "high", "one"), typed("publish", "emails", "two")} {
		harness.Equal(t, "exit code of a first publish", p.Wait(harness.Timeout), 0)
	}
	work := typed("work", "emails", "--exit-when-empty", "--concurrency", "1", "--", "cat")
	harness.Equal(t, "exit code of work", work.Wait(harness.Timeout), 0)
	harness.WantText(t, work.Stdout.String(), "one", "two")
	harness.Equal(t, "exit code on the admin socket", typed("pause", "emails").Wait(harness.Timeout), 0)
	harness.Equal(t, "waiting", a.Queue("emails").Waiting, 0)

	a.App("pulled-first").WantEmpty()
	harness.Equal(t, "levels of a queue that a pull created", a.Queue("pulled-first").Levels, 3)
	harness.Equal(t, "exit code of a read, which creates nothing", typed("queues", "typo").Wait(harness.Timeout), 1)
	if _, refused := a.TryPublish("a.b", "x"); refused == nil || !strings.Contains(refused.Message, "is not a name") {
		t.Errorf("a name with a dot: %v", refused)
	}
	a.Stop()
	second.Stop()
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestDevRunsAProductionFile(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	dir := harness.TempDir(t)
	file := filepath.Join(dir, "production.yaml")
	write := func(more string) {
		if err := os.WriteFile(file, []byte(`
agent: {id: "${UNSET_POD_NAME}"}
nats: {url: "${UNSET_URL}", creds: `+dir+`/missing.creds, prefix: prod}
listen: {socket: `+dir+`/production.sock, allow_uids: [54321]}
coordination: {lead: false}
capsules: [{name: main, queues: [orders], allow_uids: [54321]}]
queues:
  - {name: orders, priority_levels: [now, later], storage: {replicas: 3}}
`+more), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	a := harness.StartDev(t, "--no-dashboard", "--config", file)
	harness.WantText(t, a.Stdout.String(), "publish orders --key", "pull main")
	a.Publish("orders", "x", api.HeaderPriority, "later")
	harness.Equal(t, "level", a.App("main").Take(1, 1)[0].Priority, 1)
	if _, refused := a.TryPublish("emails", "x"); refused == nil || refused.Code != api.CodeUnknownQueue {
		t.Errorf("a queue that production would not have: %v", refused)
	}
	write("  - name: emails\n")
	a.Signal(syscall.SIGHUP)
	harness.Eventually(t, "the reload", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "fairlead: reloaded") })
	a.Publish("emails", "x")
}

func TestReloadAddsQueuesAndCapsules(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	other := harness.StartAgent(t, harness.Settings{ID: "other", NATS: server.URL, YAML: "queues: [{name: paused}]"})
	other.Publish("paused", "held")
	_, _, code := harness.Command(t, other, "pause", "paused")
	harness.Equal(t, "exit code of pause", code, 0)
	other.Stop()

	const before = "queues: [{name: old}, {name: solo, single_active_consumer: true}]\ncapsules: [{name: main, queues: [old]}]"
	a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: server.URL, YAML: before})
	a.Batch("old", harness.BatchJobs(2, "old", harness.BatchJob{})...)
	held := a.App("main").Hold(1)
	a.Reload(before, `
queues: [{name: urgent}, {name: old}, {name: solo, single_active_consumer: true}, {name: paused}, {name: ticks, schedules: [{name: s, every: 1s}]}]
capsules: [{name: main, queues: [urgent, old]}, {name: fresh, queues: [solo]}]`, "fairlead: reloaded")

	harness.Equal(t, "ack of a delivery from before", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	a.Publish("urgent", "first")
	harness.Equal(t, "order", strings.Join(harness.Payloads(a.App("main").Take(2, 1)), " "), "first old1")
	a.Publish("urgent", "later", api.HeaderDelay, "100ms")
	harness.Equal(t, "the delayed one", harness.Payloads(a.App("main").Take(1, 1))[0], "later")
	a.Publish("solo", "x")
	harness.Equal(t, "the new capsule holds the lease", a.App("fresh").Take(1, 1)[0].Fence > 0, true)
	harness.Equal(t, "the queue's own capsule stays", a.Capsule("solo").Name, "solo")
	a.App("ticks").Take(1, 1)
	a.App("paused").WantEmpty()
	harness.Command(t, a, "resume", "paused")
	harness.Equal(t, "what the pause held", harness.Payloads(a.App("paused").Take(1, 1))[0], "held")

	a.Reload("{name: paused}", "{name: more}", "gone: paused")
	if _, refused := a.TryPublish("more", "x"); refused == nil {
		t.Error("part of a refused file was applied")
	}
}
