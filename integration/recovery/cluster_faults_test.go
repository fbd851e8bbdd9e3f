//go:build long

package recovery

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// killNode kills a server under load, and starts it again when work goes on without it.
func (f *fleet) killNode(c *harness.Cluster, what string, n *harness.Node) {
	f.t.Helper()
	f.awaitProgress(f.log.now(), harness.Timeout)
	from := f.log.now()
	n.Kill()
	// What comes in at once can have been on its way; what the promise is about is work a moment later.
	fair, jobs := f.awaitProgress(from+time.Second, takeover)
	f.t.Logf("%s (%s) killed: work went on %v and %v after the first second", what, n.Name, fair.Round(time.Millisecond), jobs.Round(time.Millisecond))
	n.Relaunch()
	c.AwaitHealthy()
	f.log.outage(from)
	back := f.log.now()
	f.awaitCatchUp()
	harness.CheckPromise(f.t, "L1", jobs <= harness.TimeLimit(takeover), "jobs on after %v, at most %v", jobs.Round(100*time.Millisecond), harness.TimeLimit(takeover))
	harness.CheckPromise(f.t, "L6", true, "no backlog %v after the end", (f.log.now() - back).Round(100*time.Millisecond))
}

// A server of three is killed, the one that leads the ordered queue, and started again.
func TestAServerOfAClusterIsKilled(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	f := startFleet(t, c.NATSServer, 2, 3)
	f.killNode(c, "the leader of the ordered queue", c.Leader("FL_Q_jobs"))
	f.end()
}

// Each server of three is killed in turn, and then whoever leads the cluster, each queue, and the leases.
func TestEachServerOfAClusterIsKilled(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	f := startFleet(t, c.NATSServer, 3, 3)
	for _, n := range c.Nodes[:harness.BySize(harness.ClusterSize, 0)] { // the leaders below are on these servers too
		f.killNode(c, "one after the other", n)
	}
	f.killNode(c, "the leader of the cluster", c.MetaLeader())
	for _, stream := range []string{"KV_fairlead", "FL_Q_fair", "FL_Q_jobs"}[:harness.BySize(3, 2)] { // TestAServerOfAClusterIsKilled has the last
		f.killNode(c, "the leader of "+stream, c.Leader(stream))
	}
	f.end()
}

// The server that leads the journal is killed and stays away. A holder that stops is followed at once all the same.
func TestAStoppedHolderIsFollowedWhileAServerIsDead(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c, log := harness.StartCluster(t), newHistory()
	a := join(t, log, orderedSettings(c.NATSServer, "a", ", storage: {replicas: 3}", ""), busyFor(2*time.Millisecond))
	b := join(t, log, orderedSettings(c.NATSServer, "b", ", storage: {replicas: 3}", ""), busyFor(2*time.Millisecond))
	awaitWritable(c.Nodes[0], "FL_Q_jobs") // an agent's socket can open before its streams have leaders
	publishAndRecord(c.NATSServer, log, "jobs", "fl.q.jobs.d._", harness.Numbered(3000, "m")...)
	holder, _ := awaitRoles(t, a, b)
	holder.awaitHandover(log.now())
	dead := c.Leader("FL_J_jobs")
	dead.Kill()
	killed := log.now()
	harness.Eventually(t, "work goes on without the server", harness.TimeLimit(takeover), func() bool {
		return log.last().Got > killed+time.Second
	})
	// A leader can hand out a job that it has read ahead while NATS is still electing the leaders that its successor needs.
	alive := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n != dead })]
	awaitWritable(alive, "FL_J_jobs", "FL_Q_jobs", "KV_fairlead")
	var gaps []time.Duration
	for range 3 {
		gaps = append(gaps, stopHolder(t, log, a, b))
	}
	slices.Sort(gaps)
	harness.CheckPromise(t, "L1", gaps[1] <= harness.TimeLimit(250*time.Millisecond), "with a server dead, clean takeovers take %v", gaps)
	finish(t, c.NATSServer, log, a, b)
}

// The last server of a cluster describes its streams as far as it has got. That does for the numbers, and for no list of jobs.
func TestWithoutAQuorumThereAreNumbersAndNoLists(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	last := c.Nodes[0]
	q := harness.StartTrackedOn(t, last.NATSServer, "history: 1h, storage: {replicas: 3}")
	q.Leader.Submit("waits")
	q.Leader.Submit("later", api.HeaderDelay, "1h", api.HeaderKey, "acme")
	nc := last.Connect()
	moveLeaders(c, last, "FL_Q_q", "FL_DELAY_q") // so it has both jobs
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
	for _, stream := range []string{"FL_Q_q", "FL_DELAY_q", "FL_DEAD_q"} {
		harness.Eventually(t, "the last server answers for "+stream, 2*harness.Timeout, func() bool {
			var info struct{ Cluster *struct{ Leader string } }
			m, err := nc.Request("$JS.API.STREAM.INFO."+stream, nil, time.Second)
			return err == nil && json.Unmarshal(m.Data, &info) == nil && info.Cluster != nil && info.Cluster.Leader == ""
		})
	}
	status := q.Leader.Queue("q")
	harness.Equal(t, "waiting", status.Waiting, 1)
	harness.Equal(t, "delayed", status.Delayed, 1)
	var tenant api.Tenant
	if refused := q.Leader.AdminCall("GET", "/v1/queues/q/keys/acme", "", &tenant); refused != nil || tenant.Delayed != 1 {
		t.Errorf("its tenant has %d delayed jobs: %v", tenant.Delayed, refused)
	}
	if q.Leader.AdminCall("GET", harness.JobsPath+"?state=dead", "", new(api.JobList)) == nil {
		t.Error("a replica's word has made a list")
	}
	if _, refused := q.Leader.TryPublish("q", "later", api.HeaderDelay, "1h"); refused == nil || !strings.Contains(refused.Message, "elected a leader") {
		t.Errorf("a delayed job is refused with %v, want the missing leader as the cause", refused)
	}
}
