package integration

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
)

// copyStore returns a folder with what the server's disk holds now.
func (s *natsServer) copyStore() string {
	s.t.Helper()
	s.signal(syscall.SIGSTOP)
	defer s.signal(syscall.SIGCONT)
	dir := folder(s.t)
	eventually(s.t, "the store is copied", patience, func() bool { // a thread may still have been removing a file
		return os.RemoveAll(dir) == nil && os.CopyFS(dir, os.DirFS(s.dir)) == nil
	})
	return dir
}

// cutPower kills the server, and takes streams back to an earlier copy of its store; without names, the whole store.
func (s *natsServer) cutPower(earlier string, streams ...string) {
	s.t.Helper()
	s.kill()
	parts := []string{"."}
	if len(streams) > 0 {
		parts = nil
	}
	for _, name := range streams {
		parts = append(parts, filepath.Join("jetstream", "$G", "streams", name))
	}
	for _, part := range parts {
		if err := os.RemoveAll(filepath.Join(s.dir, part)); err != nil {
			s.t.Fatal(err)
		}
		if err := os.CopyFS(filepath.Join(s.dir, part), os.DirFS(filepath.Join(earlier, part))); err != nil {
			s.t.Fatal(err)
		}
	}
}

// A leafQueue has its agents at a leaf node, so their connections outlive the hub that stores the queue.
type leafQueue struct {
	*trackedQueue
	hub    *natsServer
	uplink *link
}

func startLeafQueue(t *testing.T, queue string) *leafQueue {
	t.Helper()
	const domain = "default_js_domain {\"$G\": \"\"}\n"
	address := fmt.Sprint("127.0.0.1:", freePort(t))
	q := &leafQueue{hub: startNATSWith(t, fmt.Sprintf("leafnodes {listen: %q, no_advertise: true}\n", address)+domain), uplink: newLink(t, address)}
	leaf := &natsServer{t: t, port: freePort(t)}
	leaf.url = fmt.Sprintf("nats://127.0.0.1:%d", leaf.port)
	file := filepath.Join(folder(t), "leaf.conf")
	text := fmt.Sprintf("listen: \"127.0.0.1:%d\"\nleafnodes {reconnect: 1, remotes: [{url: %q}]}\n", leaf.port, q.uplink.url) + domain
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	leaf.process = start(t, "leaf node", exec.Command(natsBinary, "-c", file))
	leaf.awaitJetStream()
	q.trackedQueue = startTrackedOn(t, leaf, queue)
	return q
}

// loseEnd cuts the hub's power. It runs atHub when the hub is back, before the leaf node finds it again.
func (q *leafQueue) loseEnd(earlier string, atHub func(), streams ...string) {
	q.t.Helper()
	q.uplink.change(linkState{refused: true})
	q.hub.cutPower(earlier, streams...)
	q.hub.start()
	atHub()
	q.uplink.change(linkState{})
	q.server.awaitJetStream()
}

// anchor stores a job that never runs, so that the beginning of the queue's stream stays where it is.
func (a *agent) anchor() {
	a.t.Helper()
	a.must("pause", "q", "--key", "anchor")
	a.publish("q", "anchor", api.HeaderKey, "anchor")
}

// publishPlain publishes jobs of the tenant acme without an agent.
func (s *natsServer) publishPlain(jobs []note) {
	s.t.Helper()
	s.flood(len(jobs), func(int) string { return "fl.q.q.d.acme" }, func(i int) string { return jobs[i].Data })
}

func TestJobsAcceptedAfterAPowerCutRunBehindALeafNode(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, jobs := range map[string]int{"as many as were lost": 50, "more": 60} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := startLeafQueue(t, "fair_share: true")
			q.leader.anchor()
			earlier := q.hub.copyStore()
			lost, accepted := notes(50, "lost", note{Key: "acme"}), notes(jobs, "accepted", note{})
			q.member.batch("q", lost...)
			q.member.wantRun(lost)
			q.loseEnd(earlier, func() { q.hub.publishPlain(accepted) }, "FL_Q_q")
			equal(t, "other jobs that ran", len(q.member.wantRun(accepted)), 0)
		})
	}
}

// The third server keeps the jobs that the other two have lost, under the sequences of new ones, and answers direct reads.
func TestJobsAcceptedAfterAPowerCutRunBesideADivergedReplica(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	const yaml = "queues: [{name: q, fair_share: true, storage: {replicas: 3}}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"
	forgetful, absent, diverged := c.nodes[0], c.nodes[1], c.nodes[2]
	a := startAgent(t, settings{id: "before", nats: diverged.url, yaml: yaml})
	eventually(t, "the queue has a leader", patience, func() bool { return a.operate("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	a.anchor()
	c.moveLeaders(forgetful, "FL_Q_q", "FL_J_q") // no election may happen that it could forget
	c.awaitHealthy()
	earlier := forgetful.copyStore()
	absent.kill()
	lost, accepted := notes(50, "lost", note{}), notes(60, "accepted", note{})
	diverged.publishPlain(lost)
	a.wantRun(lost)
	a.kill()

	diverged.signal(syscall.SIGSTOP)
	forgetful.cutPower(earlier)
	forgetful.launch()
	absent.launch()
	forgetful.awaitWritable("FL_Q_q", "FL_J_q")
	forgetful.publishPlain(accepted)
	diverged.signal(syscall.SIGCONT)
	diverged.awaitWritable("FL_Q_q", "FL_J_q", "KV_fairlead") // it hears the others again, but may never catch up with them
	for part := range slices.Chunk(accepted, 5) {             // the server picks a replica at random for each leader's first read
		a = startAgent(t, settings{id: "after", nats: diverged.url, yaml: yaml})
		for i, text := range data(a.app("q").take(len(part), len(part))) {
			equal(t, "what runs", text, part[i].Data)
		}
		a.stop()
	}
}

// moveLeaders makes a server the leader of streams.
func (c *cluster) moveLeaders(to *node, streams ...string) {
	c.t.Helper()
	nc := to.connect()
	for _, name := range streams {
		eventually(c.t, to.name+" leads "+name, 2*patience, func() bool {
			if c.leader(name) == to {
				return true
			}
			_, _ = nc.Request("$JS.API.STREAM.LEADER.STEPDOWN."+name, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, to.name), time.Second)
			time.Sleep(500 * time.Millisecond) // the election
			return false
		})
	}
}

// awaitWritable waits until streams have a leader that answers.
func (n *node) awaitWritable(streams ...string) {
	n.t.Helper()
	nc := n.connect()
	for _, name := range streams {
		eventually(n.t, name+" has a leader", 2*patience, func() bool {
			var info struct{ Cluster struct{ Leader string } }
			m, err := nc.Request("$JS.API.STREAM.INFO."+name, nil, time.Second)
			return err == nil && json.Unmarshal(m.Data, &info) == nil && info.Cluster.Leader != ""
		})
	}
}

// Each of these streams has an index at the leader, which has to notice that sequences are given again.
func TestLookupsFindJobsStoredAfterALostEnd(t *testing.T) {
	slow(t)
	t.Parallel()
	for stream, x := range map[string]struct {
		state api.JobState
		bring func(a *agent, id string)
	}{
		"FL_Q_q":       {api.JobWaiting, func(a *agent, id string) { a.submit(id) }},
		"FL_DELAY_q":   {api.JobDelayed, func(a *agent, id string) { a.submit(id, api.HeaderDelay, "1h") }},
		"FL_DEAD_q":    {api.JobDead, func(a *agent, id string) { a.submit(id); a.runNext(api.Settlement{Result: api.Reject}) }},
		"FL_HISTORY_q": {api.JobDone, func(a *agent, id string) { a.submit(id); a.runNext(api.Settlement{Result: api.Ack, Output: "1"}) }},
	} {
		t.Run(stream, func(t *testing.T) {
			t.Parallel()
			queue := "fair_share: true"
			if x.state == api.JobDone {
				queue += ", history: 1h"
			}
			q := startLeafQueue(t, queue)
			a := q.member
			found := func(id string) {
				t.Helper()
				eventually(t, id+" is found as "+string(x.state), patience, func() bool {
					var list api.JobList
					_, text, err := a.call(a.http, http.MethodGet, jobsPath+"?key=acme&id="+id, nil)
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
			earlier, lost, accepted := q.hub.copyStore(), numbered(3, "lost"), numbered(4, "accepted")
			bring(lost)
			found(lost[2])
			q.loseEnd(earlier, func() {}, stream)
			bring(accepted)
			for _, id := range append(accepted, "kept") {
				found(id)
			}
			equal(t, "listed", len(a.listJobs("state="+string(x.state))), 1+len(accepted))
			equal(t, "a lost one", a.states("id="+lost[0]), "")
		})
	}
}
