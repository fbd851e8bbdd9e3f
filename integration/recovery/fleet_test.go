//go:build long

package recovery

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	clusterTTL = 6 * time.Second
	// takeover is how long nobody may work on a queue after a server of the cluster was killed: an election takes six to
	// seven seconds, and nobody can take over a lease before it is over.
	takeover = clusterTTL + 15*time.Second
	// recovery is the time within which everything is as it was, once all servers are there again.
	recovery = 30 * time.Second
)

// fleetSettings is an agent with a queue that all share and one with a single active consumer.
func fleetSettings(url, id string, replicas int) harness.Settings {
	return harness.Settings{ID: id, NATS: url, YAML: fmt.Sprintf(`
coordination: {heartbeat_interval: 500ms, stale_after: 3s, lease_ttl: %v}
queues:
  - {name: fair, priority_levels: 3, fair_share: true, ack_wait: 6s, retry: {max_attempts: 0}, storage: {replicas: %[2]d}}
  - {name: jobs, single_active_consumer: true, ack_wait: 6s, retry: {max_attempts: 0}, storage: {replicas: %[2]d}}
capsules:
  - {name: main, queues: [jobs], concurrency: 10}
  - {name: pool, queues: [fair], concurrency: 100}
`, clusterTTL, replicas)}
}

// fleet is agents on one server or a cluster, the apps beside them, and publishers into both queues.
type fleet struct {
	t       *testing.T
	server  *harness.NATSServer
	log     *history
	members []*member
	links   []*harness.Link // one for each member, unless the server is a cluster
	fair    *traffic
	jobs    *traffic
}

// startFleet starts n agents with apps, and the publishers.
func startFleet(t *testing.T, server *harness.NATSServer, n, replicas int) *fleet {
	t.Helper()
	if replicas > 1 {
		return startFleetOn(t, server, n, replicas, func(int) string { return server.URL })
	}
	links := make([]*harness.Link, n)
	f := startFleetOn(t, server, n, replicas, func(i int) string {
		links[i] = server.Link(t)
		return links[i].URL
	})
	f.links = links
	return f
}

// startFleetOn is startFleet for agents that each reach NATS at their own address.
func startFleetOn(t *testing.T, server *harness.NATSServer, n, replicas int, url func(i int) string) *fleet {
	t.Helper()
	f := &fleet{t: t, server: server, log: newHistory()}
	for i := range n {
		s := fleetSettings(url(i), fmt.Sprint("agent", i), replicas)
		s.Probes = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
		m := join(t, f.log, s, mixedWorker(uint64(i), "main", "orders"))
		m.pool = func(m *member) (all []*worker) {
			for j := range 4 {
				all = append(all, startWorker(m.Agent, f.log, mixedWorker(uint64(100+10*i+j), "pool", fmt.Sprint("pool", j))))
			}
			return all
		}
		m.startPoolWorkers()
		f.members = append(f.members, m)
	}
	// About a third of what three replicas on a busy machine can do one after the other: a backlog has to go away beside it.
	f.fair = publishTo(t, f.log, "fair", 7, 20*time.Millisecond, f.members...)
	f.jobs = publishTo(t, f.log, "jobs", 0, 60*time.Millisecond, f.members...)
	return f
}

// mixedWorker handles most messages in a few milliseconds; some fail once or twice.
func mixedWorker(seed uint64, capsule, name string) workerOptions {
	rng := rand.New(rand.NewPCG(seed, 3))
	return workerOptions{name: name, capsule: capsule, handle: func(ctx context.Context, d api.Delivery) api.Settlement {
		select {
		case <-time.After(time.Duration(rng.Int64N(int64(10 * time.Millisecond)))):
		case <-ctx.Done():
		}
		if d.Attempt < 3 && rng.IntN(50) == 0 {
			return api.Settlement{Result: api.Nack, Delay: "200ms"}
		}
		return api.Settlement{Result: api.Ack}
	}}
}

// flow is how many messages of each queue must be handed over for work to be said to go on: publishers of a fleet need about
// two seconds for that.
const flow = 30

// awaitProgress waits until work flows in both queues after a time, and returns how long the first message of each took.
func (f *fleet) awaitProgress(since time.Duration, within time.Duration) (fair, jobs time.Duration) {
	f.t.Helper()
	harness.Eventually(f.t, "work goes on in both queues", harness.TimeLimit(within), func() bool {
		first, seen := map[string]time.Duration{}, map[string]int{}
		for _, h := range f.log.handovers() {
			if h.Got <= since {
				continue
			}
			if seen[h.Queue]++; seen[h.Queue] == 1 {
				first[h.Queue] = h.Got - since
			}
		}
		fair, jobs = first["fair"], first["jobs"]
		return seen["fair"] >= flow && seen["jobs"] >= flow
	})
	return fair, jobs
}

// backlog is how many messages the queues hold, as their leaders know it. While they cannot be asked it is more than any bound.
func (f *fleet) backlog() (n int) {
	for _, name := range []string{"fair", "jobs"} {
		var q api.QueueStatus
		a := f.members[0].Agent
		answer, text, err := a.Call(a.HTTP, http.MethodGet, "/v1/queues/"+name, nil)
		if err != nil || answer.StatusCode != http.StatusOK || json.Unmarshal(text, &q) != nil {
			return math.MaxInt
		}
		n += int(q.Waiting + q.InFlight + q.Delayed)
	}
	return n
}

// awaitCatchUp waits until the backlog is gone while the publishers go on. That depends on the machine, so only the fault matrix, which runs one
// scene at a time, asks for it.
func (f *fleet) awaitCatchUp() {
	f.t.Helper()
	if harness.AtFullSize() {
		harness.Eventually(f.t, "the backlog is gone, under the same load", recovery, func() bool { return f.backlog() < 20 })
	}
}

// awaitEmpty waits until nothing is left, however long that takes, as long as it gets less.
func (f *fleet) awaitEmpty() {
	f.t.Helper()
	for least := math.MaxInt; least > 0; {
		harness.Eventually(f.t, fmt.Sprintf("less than %d messages are left", least), 2*harness.Timeout, func() bool {
			n := f.backlog()
			less := n < least
			least = min(n, least)
			return less
		})
	}
}

// end stops the traffic, waits until everything is handled, and judges the record.
func (f *fleet) end() {
	f.t.Helper()
	f.fair.stop()
	f.jobs.stop()
	f.awaitEmpty()
	for _, m := range f.members {
		m.leave()
	}
	left := finalState{Left: append(remainingPayloads(f.server, "FL_Q_fair"), remainingPayloads(f.server, "FL_Q_jobs")...)}
	h := f.log.record()
	jobs := h.of("jobs")
	jobs.Outages = nil // only one works on it: nothing of it is anybody else's
	reportFindings(f.t, jobs, "S1 S3 S4 S5 S6 S10", jobs.checkAll(left))
	fair := h.of("fair")
	reportFindings(f.t, fair, "S5 S6", append(fair.checkLoss(left), fair.checkDuplicates()...))
	f.t.Logf("publishers were told %v and %v otherwise", f.fair.refusals(), f.jobs.refusals())
}
