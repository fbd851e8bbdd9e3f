//go:build long

package recovery

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// split cuts a server of a cluster off from the two others, with what it leads and the agent that is connected to it, until
// work goes on without it and for some time more; and then heals the cut.
func (f *fleet) split(c *harness.Cluster, what string, n *harness.Node, silently bool) {
	f.t.Helper()
	f.awaitProgress(f.log.now(), harness.Timeout)
	from := f.log.now()
	n.Cut(silently)
	limit := takeover
	if silently {
		limit += unseen
	}
	fair, jobs := f.awaitProgress(from+time.Second, limit)
	f.t.Logf("%s (%s) cut off: work went on %v and %v after the first second", what, n.Name, fair.Round(time.Millisecond), jobs.Round(time.Millisecond))
	time.Sleep(takeover) // by now whoever can work is on the other side
	f.awaitProgress(f.log.now(), harness.Timeout)
	n.Heal()
	back := f.log.now()
	harness.Eventually(f.t, "all agents work again", harness.TimeLimit(2*recovery), func() bool { return f.countActiveAgents(back) == len(f.members) })
	all := f.log.now() - back
	f.awaitCatchUp()
	took := f.log.now() - back
	c.AwaitHealthy()
	healthy := f.log.now() - back
	f.log.outage(from)
	harness.CheckPromise(f.t, "L1", jobs <= harness.TimeLimit(limit), "jobs on after %v, at most %v", jobs.Round(100*time.Millisecond), harness.TimeLimit(limit))
	harness.CheckPromise(f.t, "L6", took <= harness.TimeLimit(recovery), "all agents work %v, and no backlog %v after the end", all.Round(100*time.Millisecond), took.Round(100*time.Millisecond))
	f.t.Logf("all servers current %v after the end", healthy.Round(100*time.Millisecond))
}

// unseen is for how long servers may take a network that has fallen silent for one that has nothing to say.
const unseen = 30 * time.Second

// countActiveAgents counts the agents whose apps had something after a time.
func (f *fleet) countActiveAgents(since time.Duration) int {
	seen := map[string]bool{}
	for _, h := range f.log.handovers() {
		if h.Got > since {
			seen[h.Agent] = true
		}
	}
	return len(seen)
}

// One server of three is cut off from the two others: with the leader of the ordered queue, that of the leases, and that of
// the cluster, so that both sides see it; and once silently.
func TestAServerOfAClusterIsCutOff(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	f := startFleetOn(t, c.NATSServer, 3, 3, func(i int) string { return c.Nodes[i].URL })
	// A publisher at an agent that is cut off waits long for each answer: each agent has publishers of its own.
	f.fair.stop()
	f.jobs.stop()
	var publishers []*traffic
	for i, m := range f.members {
		publishers = append(publishers, publishAs(t, f.log, fmt.Sprint("fair", i), "fair", 7, 60*time.Millisecond, m),
			publishAs(t, f.log, fmt.Sprint("jobs", i), "jobs", 0, 200*time.Millisecond, m))
	}
	f.split(c, "the leader of the leases", c.Leader("KV_fairlead"), false)
	if harness.AtFullSize() {
		f.split(c, "the leader of the ordered queue", c.Leader("FL_Q_jobs"), false)
		f.split(c, "the leader of the cluster", c.MetaLeader(), false)
	}
	f.split(c, "the leader of the ordered queue, silently", c.Leader("FL_Q_jobs"), true)
	for _, p := range publishers {
		p.stop()
	}
	f.end()
}
