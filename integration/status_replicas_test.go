package integration

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// The follower never audits the queue, so it learns of the server only because somebody asks for its status.
func TestADeadServerIsReported(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		binary func(*testing.T) string
		frozen bool // its connections stay open, so NATS does not call it offline
	}{
		"killed, on the oldest server": {oldestNATS, false},
		"frozen, on the newest server": {func(*testing.T) string { return natsBinary }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loseAServer(t, startClusterOf(t, c.binary(t)), c.frozen)
		})
	}
}

func loseAServer(t *testing.T, c *cluster, frozen bool) {
	const queues = "queues: [{name: orders, storage: {replicas: 3}}]\n"
	probes, victim := fmt.Sprint("127.0.0.1:", freePort(t)), c.nodes[2]
	leader := startAgent(t, settings{id: "leader", nats: c.nodes[0].url, probes: probes, yaml: queues})
	follower := startAgent(t, settings{id: "follower", nats: c.nodes[1].url, yaml: "coordination: {lead: false}\n" + queues})
	follower.publish("orders", "x")
	await := func(down float64) {
		t.Helper()
		eventually(t, fmt.Sprint("both agents see ", down, " dead servers"), 4*patience, func() bool {
			return !slices.ContainsFunc([]*agent{leader, follower}, func(a *agent) bool {
				says := map[float64]string{0: "3 servers store each job", 1: "only 2 of 3 servers"}[down]
				return a.warns("NATS server n3 is down") != (down > 0) || !strings.Contains(a.must("status"), says)
			})
		})
		leader.shows(probes, numbers{
			"fairlead_unhealthy_replicas{queue=orders,state=down}": down, "fairlead_unhealthy_replicas{queue=orders,state=behind}": 0,
		})
	}
	await(0)
	if frozen {
		victim.signal(syscall.SIGSTOP)
		await(1)
		victim.signal(syscall.SIGCONT)
	} else {
		victim.kill()
		await(1)
		victim.again()
	}
	await(0)
}

func TestOneReplicaOnAClusterIsAWarning(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startCluster(t).url, yaml: "queues: [{name: safe, storage: {replicas: 3}}, {name: default}]\n"})
	eventually(t, "status warns of one queue", patience, func() bool { return a.warns("only one server stores the jobs of queue default.") })
}
