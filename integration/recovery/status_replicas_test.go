//go:build long

package recovery

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The follower never audits the queue, so it learns of the server only because somebody asks for its status.
func TestADeadServerIsReported(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, c := range map[string]struct {
		binary func(*testing.T) string
		frozen bool // its connections stay open, so NATS does not call it offline
	}{
		"killed, on the oldest server": {harness.OldestNATS, false},
		"frozen, on the newest server": {func(*testing.T) string { return harness.NATSBinary }, true},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			loseAServer(t, harness.StartClusterOf(t, c.binary(t)), c.frozen)
		})
	}
}

func loseAServer(t *testing.T, c *harness.Cluster, frozen bool) {
	const queues = "queues: [{name: orders, storage: {replicas: 3}}]\n"
	probes, victim := fmt.Sprint("127.0.0.1:", harness.FreePort(t)), c.Nodes[2]
	leader := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: c.Nodes[0].URL, Probes: probes, YAML: queues})
	follower := harness.StartAgent(t, harness.Settings{ID: "follower", NATS: c.Nodes[1].URL, YAML: "coordination: {lead: false}\n" + queues})
	follower.Publish("orders", "x")
	await := func(down float64) {
		t.Helper()
		harness.Eventually(t, fmt.Sprint("both agents see ", down, " dead servers"), 4*harness.Timeout, func() bool {
			return !slices.ContainsFunc([]*harness.Agent{leader, follower}, func(a *harness.Agent) bool {
				says := map[float64]string{0: "3 servers store each job", 1: "only 2 of 3 servers"}[down]
				return a.HasWarning("NATS server n3 is down") != (down > 0) || !strings.Contains(a.MustRun("status"), says)
			})
		})
		leader.AwaitMetrics(probes, harness.Metrics{
			"fairlead_unhealthy_replicas{queue=orders,state=down}": down, "fairlead_unhealthy_replicas{queue=orders,state=behind}": 0,
		})
	}
	await(0)
	if frozen {
		victim.Signal(syscall.SIGSTOP)
		await(1)
		victim.Signal(syscall.SIGCONT)
	} else {
		victim.Kill()
		await(1)
		victim.Relaunch()
	}
	await(0)
}

func TestOneReplicaOnAClusterIsAWarning(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartCluster(t).URL, YAML: "queues: [{name: safe}, {name: default, storage: {replicas: 1}}]\n"})
	harness.Eventually(t, "status warns of one queue", harness.Timeout, func() bool { return a.HasWarning("only one server stores the jobs of queue default.") })
}
