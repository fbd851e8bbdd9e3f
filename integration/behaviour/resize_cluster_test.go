//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func startResizedOn(t *testing.T, c *harness.Cluster, replicas int, settings string) *resizedQueue {
	return (&resizedQueue{t: t, server: c.NATSServer, js: c.JetStream(), replicas: replicas}).start(settings)
}

// The scenarios take turns on one cluster, because it is slow to start.
func TestResizeOnACluster(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	js := c.JetStream()
	for name, scenario := range map[string]resizeScenario{
		"below the contents": resizeBelowTheContents, "dropping or refusing": resizeThatDropsHistoryOrRefusesJobs, "removing the setting": resizeByRemovingTheSetting,
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(settings string) *resizedQueue { return startResizedOn(t, c, 3, settings) })
		})
		for stream := range js.StreamNames(t.Context()).Name() {
			if err := js.DeleteStream(t.Context(), stream); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The cluster's leader has room for the new size, and records it. One of the stream's servers has none.
func TestASizeThatOneServerRefusesIsTakenBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			harness.Parallel(t)
			c := harness.StartClusterWith(t, "jetstream: {max_file_store: 64MB}")
			q := startResizedOn(t, c, replicas, "limits: {max_bytes: 8MiB}")
			crowded := crowdAServerOfTheJobs(q, c)
			jobs := harness.BatchJobs(100, "job", harness.BatchJob{})
			q.Batch("q", jobs...)

			q.deploy("limits: {max_bytes: 32MiB}")
			q.awaitWarning("limits.max_bytes", "cannot reserve", "8 MiB", "fairlead setup")
			updates, err := c.Connect().SubscribeSync("$JS.API.STREAM.UPDATE.FL_Q_q")
			if err != nil {
				t.Fatal(err)
			}
			q.info("FL_Q_q") // gives the subscription time to reach the other servers
			q.deploy("limits: {max_bytes: 32MiB}")
			q.awaitWarning("limits.max_bytes", "cannot reserve", "8 MiB", "fairlead setup")
			offers, _, _ := updates.Pending()
			harness.Equal(t, "updates by the next agent", offers, 0)
			q.Stop()

			crowded.Restart(func() {})
			c.AwaitHealthy()
			q.Agent, q.js = nil, c.JetStream()
			q.deploy("limits: {max_bytes: 32MiB}")
			q.WantRun(jobs)

			if err := q.js.DeleteStream(t.Context(), "OTHER"); err != nil {
				t.Fatal(err)
			}
			q.MustRun("setup", "--config", q.Dir+"/fairlead.yaml")
			q.awaitSize("FL_Q_q", 32<<20)
			q.awaitNoWarning("limits.max_bytes")
		})
	}
}

// crowdAServerOfTheJobs reserves 48 MiB on a server that holds the queue's jobs, and returns it. That server does not
// lead the cluster. It leads the stream only if there is one replica.
func crowdAServerOfTheJobs(q *resizedQueue, c *harness.Cluster) *harness.Node {
	q.t.Helper()
	leaders := []*harness.Node{c.MetaLeader(), c.Leader("FL_Q_q")}
	crowded := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return !slices.Contains(leaders, n) })]
	there := &jetstream.Placement{Tags: []string{crowded.Name}}
	if q.replicas == 1 {
		moved := q.info("FL_Q_q").Config
		moved.Placement = there
		if _, err := q.js.UpdateStream(q.t.Context(), moved); err != nil {
			q.t.Fatal(err)
		}
		harness.Eventually(q.t, "the jobs have moved", time.Minute, func() bool {
			s, err := q.js.Stream(q.t.Context(), "FL_Q_q")
			return err == nil && s.CachedInfo().Cluster.Leader == crowded.Name && len(s.CachedInfo().Cluster.Replicas) == 0
		})
	}
	if _, err := q.js.CreateStream(q.t.Context(), jetstream.StreamConfig{Name: "OTHER", MaxBytes: 48 << 20, Placement: there}); err != nil {
		q.t.Fatal(err)
	}
	return crowded
}
