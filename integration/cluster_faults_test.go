package integration

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// killNode kills a server under load, and starts it again when work goes on without it.
func (f *fleet) killNode(c *cluster, what string, n *node) {
	f.t.Helper()
	f.goesOn(f.log.now(), patience)
	from := f.log.now()
	n.kill()
	// What comes in at once can have been on its way; what the promise is about is work a moment later.
	fair, jobs := f.goesOn(from+time.Second, takeover)
	f.t.Logf("%s (%s) killed: work went on %v and %v after the first second", what, n.name, fair.Round(time.Millisecond), jobs.Round(time.Millisecond))
	n.again()
	c.awaitHealthy()
	f.log.outage(from)
	back := f.log.now()
	f.catchesUp()
	verdict(f.t, "L1", jobs <= shared(takeover), "jobs on after %v, at most %v", jobs.Round(100*time.Millisecond), shared(takeover))
	verdict(f.t, "L6", true, "no backlog %v after the end", (f.log.now() - back).Round(100*time.Millisecond))
}

// A server of three is killed, the one that leads the ordered queue, and started again.
func TestAServerOfAClusterIsKilled(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	f := startFleet(t, c.natsServer, 2, 3)
	f.killNode(c, "the leader of the ordered queue", c.leader("FL_Q_jobs"))
	f.end()
}

// Each server of three is killed in turn, and then whoever leads the cluster, each queue, and the leases.
func TestEachServerOfAClusterIsKilled(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	f := startFleet(t, c.natsServer, 3, 3)
	for _, n := range c.nodes[:often(clusterSize, 0)] { // the leaders below are on these servers too
		f.killNode(c, "one after the other", n)
	}
	f.killNode(c, "the leader of the cluster", c.metaLeader())
	for _, stream := range []string{"KV_fairlead", "FL_Q_fair", "FL_Q_jobs"}[:often(3, 2)] { // TestAServerOfAClusterIsKilled has the last
		f.killNode(c, "the leader of "+stream, c.leader(stream))
	}
	f.end()
}

// The server that leads the journal is killed and stays away. A holder that stops is followed at once all the same.
func TestAStoppedHolderIsFollowedWhileAServerIsDead(t *testing.T) {
	slow(t)
	t.Parallel()
	c, log := startCluster(t), newHistory()
	a := join(t, log, ordered(c.natsServer, "a", ", storage: {replicas: 3}", ""), busyFor(2*time.Millisecond))
	b := join(t, log, ordered(c.natsServer, "b", ", storage: {replicas: 3}", ""), busyFor(2*time.Millisecond))
	c.nodes[0].awaitWritable("FL_Q_jobs") // an agent's socket can open before its streams have leaders
	c.store(log, "jobs", "fl.q.jobs.d._", numbered(3000, "m")...)
	holder, _ := rolesOf(t, a, b)
	holder.came(log.now())
	dead := c.leader("FL_J_jobs")
	dead.kill()
	killed := log.now()
	eventually(t, "work goes on without the server", shared(takeover), func() bool {
		return log.last().Got > killed+time.Second
	})
	// A leader can hand out a job that it has read ahead while NATS is still electing the leaders that its successor needs.
	alive := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n != dead })]
	alive.awaitWritable("FL_J_jobs", "FL_Q_jobs", "KV_fairlead")
	var gaps []time.Duration
	for range 3 {
		gaps = append(gaps, stopHolder(t, log, a, b))
	}
	slices.Sort(gaps)
	verdict(t, "L1", gaps[1] <= shared(250*time.Millisecond), "with a server dead, clean takeovers take %v", gaps)
	finish(t, c.natsServer, log, a, b)
}

// The last server of a cluster describes its streams as far as it has got. That does for the numbers, and for no list of jobs.
func TestWithoutAQuorumThereAreNumbersAndNoLists(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	last := c.nodes[0]
	q := startTrackedOn(t, last.natsServer, "history: 1h, storage: {replicas: 3}")
	q.leader.submit("waits")
	q.leader.submit("later", api.HeaderDelay, "1h", api.HeaderKey, "acme")
	nc := last.connect()
	c.moveLeaders(last, "FL_Q_q", "FL_DELAY_q") // so it has both jobs
	for _, n := range c.nodes[1:] {
		n.kill()
	}
	for _, stream := range []string{"FL_Q_q", "FL_DELAY_q", "FL_DEAD_q"} {
		eventually(t, "the last server answers for "+stream, 2*patience, func() bool {
			var info struct{ Cluster *struct{ Leader string } }
			m, err := nc.Request("$JS.API.STREAM.INFO."+stream, nil, time.Second)
			return err == nil && json.Unmarshal(m.Data, &info) == nil && info.Cluster != nil && info.Cluster.Leader == ""
		})
	}
	status := q.leader.queue("q")
	equal(t, "waiting", status.Waiting, 1)
	equal(t, "delayed", status.Delayed, 1)
	var tenant api.Tenant
	if refused := q.leader.operate("GET", "/v1/queues/q/keys/acme", "", &tenant); refused != nil || tenant.Delayed != 1 {
		t.Errorf("its tenant has %d delayed jobs: %v", tenant.Delayed, refused)
	}
	if q.leader.operate("GET", jobsPath+"?state=dead", "", new(api.JobList)) == nil {
		t.Error("a replica's word has made a list")
	}
	if _, refused := q.leader.tryPublish("q", "later", api.HeaderDelay, "1h"); refused == nil || !strings.Contains(refused.Message, "elected a leader") {
		t.Errorf("a delayed job is refused with %v, want the missing leader as the cause", refused)
	}
}
