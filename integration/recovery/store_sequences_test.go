//go:build long

package recovery

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// copyStore returns a folder with what the server's disk holds now.
func copyStore(s *harness.NATSServer) string {
	s.T.Helper()
	s.Signal(syscall.SIGSTOP)
	defer s.Signal(syscall.SIGCONT)
	dir := harness.TempDir(s.T)
	harness.Eventually(s.T, "the store is copied", harness.Timeout, func() bool { // a thread may still have been removing a file
		return os.RemoveAll(dir) == nil && os.CopyFS(dir, os.DirFS(s.Dir)) == nil
	})
	return dir
}

// cutPower kills the server, and takes streams back to an earlier copy of its store; without names, the whole store.
func cutPower(s *harness.NATSServer, earlier string, streams ...string) {
	s.T.Helper()
	s.Kill()
	parts := []string{"."}
	if len(streams) > 0 {
		parts = nil
	}
	for _, name := range streams {
		parts = append(parts, filepath.Join("jetstream", "$G", "streams", name))
	}
	for _, part := range parts {
		if err := os.RemoveAll(filepath.Join(s.Dir, part)); err != nil {
			s.T.Fatal(err)
		}
		if err := os.CopyFS(filepath.Join(s.Dir, part), os.DirFS(filepath.Join(earlier, part))); err != nil {
			s.T.Fatal(err)
		}
	}
}

// A leafQueue has its agents at a leaf node, so their connections outlive the hub that stores the queue.
type leafQueue struct {
	*harness.TrackedQueue
	hub    *harness.NATSServer
	uplink *harness.Link
}

func startLeafQueue(t *testing.T, queue string) *leafQueue {
	t.Helper()
	const domain = "default_js_domain {\"$G\": \"\"}\n"
	address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	q := &leafQueue{hub: harness.StartNATSWith(t, fmt.Sprintf("leafnodes {listen: %q, no_advertise: true}\n", address)+domain), uplink: harness.NewLink(t, address)}
	leaf := &harness.NATSServer{T: t, Port: harness.FreePort(t)}
	leaf.URL = fmt.Sprintf("nats://127.0.0.1:%d", leaf.Port)
	file := filepath.Join(harness.TempDir(t), "leaf.conf")
	text := fmt.Sprintf("listen: \"127.0.0.1:%d\"\nleafnodes {reconnect: 1, remotes: [{url: %q}]}\n", leaf.Port, q.uplink.URL) + domain
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	leaf.Process = harness.Start(t, "leaf node", exec.Command(harness.NATSBinary, "-c", file))
	leaf.AwaitJetStream()
	q.TrackedQueue = harness.StartTrackedOn(t, leaf, queue)
	return q
}

// loseEnd cuts the hub's power. It runs atHub when the hub is back, before the leaf node finds it again.
func (q *leafQueue) loseEnd(earlier string, atHub func(), streams ...string) {
	q.T.Helper()
	q.uplink.Change(harness.LinkState{Refused: true})
	cutPower(q.hub, earlier, streams...)
	q.hub.Start()
	atHub()
	q.uplink.Change(harness.LinkState{})
	q.Server.AwaitJetStream()
}

// publishAnchor stores a job that never runs, so that the beginning of the queue's stream stays where it is.
func publishAnchor(a *harness.Agent) {
	a.T.Helper()
	a.MustRun("pause", "q", "--key", "anchor")
	a.Publish("q", "anchor", api.HeaderKey, "anchor")
}

// publishPlain publishes jobs of the tenant acme without an agent.
func publishPlain(s *harness.NATSServer, jobs []harness.BatchJob) {
	s.T.Helper()
	s.Flood(len(jobs), func(int) string { return "fl.q.q.d.acme" }, func(i int) string { return jobs[i].Data })
}

func TestJobsAcceptedAfterAPowerCutRunBehindALeafNode(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, jobs := range map[string]int{"as many as were lost": 50, "more": 60} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			q := startLeafQueue(t, "fair_share: true")
			publishAnchor(q.Leader)
			earlier := copyStore(q.hub)
			lost, accepted := harness.BatchJobs(50, "lost", harness.BatchJob{Key: "acme"}), harness.BatchJobs(jobs, "accepted", harness.BatchJob{})
			q.Member.Batch("q", lost...)
			q.Member.WantRun(lost)
			q.loseEnd(earlier, func() { publishPlain(q.hub, accepted) }, "FL_Q_q")
			harness.Equal(t, "other jobs that ran", len(q.Member.WantRun(accepted)), 0)
		})
	}
}

// The third server keeps the jobs that the other two have lost, under the sequences of new ones, and answers direct reads.
func TestJobsAcceptedAfterAPowerCutRunBesideADivergedReplica(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	const yaml = "queues: [{name: q, fair_share: true, storage: {replicas: 3}}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"
	forgetful, absent, diverged := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	a := harness.StartAgent(t, harness.Settings{ID: "before", NATS: diverged.URL, YAML: yaml})
	harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	publishAnchor(a)
	moveLeaders(c, forgetful, "FL_Q_q", "FL_J_q") // no election may happen that it could forget
	c.AwaitHealthy()
	earlier := copyStore(forgetful.NATSServer)
	absent.Kill()
	lost, accepted := harness.BatchJobs(50, "lost", harness.BatchJob{}), harness.BatchJobs(60, "accepted", harness.BatchJob{})
	publishPlain(diverged.NATSServer, lost)
	a.WantRun(lost)
	a.Kill()

	diverged.Signal(syscall.SIGSTOP)
	cutPower(forgetful.NATSServer, earlier)
	forgetful.Launch()
	absent.Launch()
	awaitWritable(forgetful, "FL_Q_q", "FL_J_q")
	publishPlain(forgetful.NATSServer, accepted)
	diverged.Signal(syscall.SIGCONT)
	awaitWritable(diverged, "FL_Q_q", "FL_J_q", "KV_fairlead") // it hears the others again, but may never catch up with them
	for part := range slices.Chunk(accepted, 5) {              // the server picks a replica at random for each leader's first read
		a = harness.StartAgent(t, harness.Settings{ID: "after", NATS: diverged.URL, YAML: yaml})
		for i, text := range harness.Payloads(a.App("q").Take(len(part), len(part))) {
			harness.Equal(t, "what runs", text, part[i].Data)
		}
		a.Stop()
	}
}

// moveLeaders makes a server the leader of streams.
func moveLeaders(c *harness.Cluster, to *harness.Node, streams ...string) {
	c.T.Helper()
	nc := to.Connect()
	for _, name := range streams {
		harness.Eventually(c.T, to.Name+" leads "+name, 2*harness.Timeout, func() bool {
			if c.Leader(name) == to {
				return true
			}
			_, _ = nc.Request("$JS.API.STREAM.LEADER.STEPDOWN."+name, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, to.Name), time.Second)
			time.Sleep(500 * time.Millisecond) // the election
			return false
		})
	}
}

// awaitWritable waits until streams have a leader that answers.
func awaitWritable(n *harness.Node, streams ...string) {
	n.T.Helper()
	nc := n.Connect()
	for _, name := range streams {
		harness.Eventually(n.T, name+" has a leader", 2*harness.Timeout, func() bool {
			var info struct{ Cluster struct{ Leader string } }
			m, err := nc.Request("$JS.API.STREAM.INFO."+name, nil, time.Second)
			return err == nil && json.Unmarshal(m.Data, &info) == nil && info.Cluster.Leader != ""
		})
	}
}

// Each of these streams has an index at the leader, which has to notice that sequences are given again.
func TestLookupsFindJobsStoredAfterALostEnd(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for stream, x := range map[string]struct {
		state api.JobState
		bring func(a *harness.Agent, id string)
	}{
		"FL_Q_q":     {api.JobWaiting, func(a *harness.Agent, id string) { a.Submit(id) }},
		"FL_DELAY_q": {api.JobDelayed, func(a *harness.Agent, id string) { a.Submit(id, api.HeaderDelay, "1h") }},
		"FL_DEAD_q":  {api.JobDead, func(a *harness.Agent, id string) { a.Submit(id); a.RunNext(api.Settlement{Result: api.Reject}) }},
		"FL_HISTORY_q": {api.JobDone, func(a *harness.Agent, id string) {
			a.Submit(id)
			a.RunNext(api.Settlement{Result: api.Ack, Output: "1"})
		}},
	} {
		t.Run(stream, func(t *testing.T) {
			harness.Parallel(t)
			queue := "fair_share: true"
			if x.state == api.JobDone {
				queue += ", history: 1h"
			}
			q := startLeafQueue(t, queue)
			a := q.Member
			found := func(id string) {
				t.Helper()
				harness.Eventually(t, id+" is found as "+string(x.state), harness.Timeout, func() bool {
					var list api.JobList
					_, text, err := a.Call(a.HTTP, http.MethodGet, harness.JobsPath+"?key=acme&id="+id, nil)
					return err == nil && json.Unmarshal(text, &list) == nil && len(list.Jobs) == 1 && list.Jobs[0].State == x.state
				})
			}
			bring := func(ids []string) {
				for _, id := range ids {
					x.bring(a, id)
				}
			}
			bring([]string{"kept"})
			found("kept")
			earlier, lost, accepted := copyStore(q.hub), harness.Numbered(3, "lost"), harness.Numbered(4, "accepted")
			bring(lost)
			found(lost[2])
			q.loseEnd(earlier, func() {}, stream)
			bring(accepted)
			for _, id := range append(accepted, "kept") {
				found(id)
			}
			harness.Equal(t, "listed", len(a.ListJobs("state="+string(x.state))), 1+len(accepted))
			harness.Equal(t, "a lost one", a.States("id="+lost[0]), "")
		})
	}
}
