package integration

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// blocks returns the files with the messages of a stream, the oldest first. There must be fewer than ten.
func (s *natsServer) blocks(stream string) []string {
	s.t.Helper()
	files, err := filepath.Glob(filepath.Join(s.dir, "jetstream", "*", "streams", stream, "msgs", "*.blk"))
	if err != nil || len(files) == 0 {
		s.t.Fatalf("the blocks of %s: %v", stream, err)
	}
	return files
}

// flipBit changes one bit of a file: at the last place that has a text, or without one in the middle.
func flipBit(t *testing.T, file, text string) {
	t.Helper()
	injected(t, "damaged", "store")
	content, err := os.ReadFile(file)
	at := len(content) / 2
	if text != "" {
		at = bytes.LastIndex(content, []byte(text))
	}
	if err != nil || at < 0 {
		t.Fatalf("%s has no %q: %v", file, text, err)
	}
	content[at] ^= 1
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// exitNoAgent is the exit code of a command that finds no agent.
const exitNoAgent = 69

// damagedJobs fill three blocks.
const damagedJobs = 400

// A damagedQueue is q with one agent, on a server whose files a test changes.
type damagedQueue struct {
	t        *testing.T
	server   *natsServer
	settings settings
	agent    *agent
}

func startDamaged(t *testing.T, server *natsServer, more string) *damagedQueue {
	t.Helper()
	// A starting server reads the messages of the dedup window, and takes long over a damaged block there.
	q := &damagedQueue{t: t, server: server, settings: settings{
		nats: server.url, probes: fmt.Sprint("127.0.0.1:", freePort(t)),
		yaml: "queues: [{name: q, dedup_window: 1s" + more + "}]\ncapsules: [{name: q, queues: [q], concurrency: 1000}]\n",
	}}
	q.agent = startAgent(t, q.settings)
	return q
}

func (q *damagedQueue) fill() {
	jobs := make([]note, damagedJobs)
	for i := range jobs {
		jobs[i].Data = fmt.Sprintf("job-%03d ", i)
		for len(jobs[i].Data) < 50_000 {
			jobs[i].Data += strings.Repeat(rand.Text(), 4)
		}
	}
	for part := range slices.Chunk(jobs, 50) {
		q.agent.batch("q", part...)
	}
	time.Sleep(time.Second) // the dedup window
}

// offline does something while neither the agent nor the server runs.
func (q *damagedQueue) offline(do func()) {
	q.agent.stop()
	q.server.restart(do)
	q.agent = launch(q.t, q.settings)
	eventually(q.t, "the agent answers", patience, func() bool { _, _, code := command(q.t, q.agent, "status"); return code != exitNoAgent })
}

// repair does what the manual says.
func (q *damagedQueue) repair(stream string) {
	q.t.Helper()
	q.offline(func() {
		if said, _, code := command(q.t, nil, "store", "check", q.server.dir); code != 1 || !strings.Contains(said, stream+" is damaged") {
			q.t.Fatalf("store check exits with %d: %s", code, said)
		}
		if _, said, code := command(q.t, nil, "store", "repair", q.server.dir, stream); code != 2 {
			q.t.Fatalf("store repair without its flag exits with %d: %s", code, said)
		}
		for _, args := range [][]string{{"store", "repair", q.server.dir, stream, "--server-stopped"}, {"store", "check", q.server.dir}} {
			if _, said, code := command(q.t, nil, args...); code != 0 {
				q.t.Fatalf("%v exits with %d: %s", args, code, said)
			}
		}
	})
}

// workUntil runs jobs until a condition holds, and notes each one that has run.
func (q *damagedQueue) workUntil(what string, ran map[uint64]bool, done func() bool) {
	q.t.Helper()
	app := q.agent.app("q")
	eventually(q.t, what, 2*patience, func() bool {
		got, _ := app.tryPull(50, 200*time.Millisecond)
		for _, d := range got {
			ran[d.Seq] = true
		}
		if app.ack(got...); len(got) > 0 {
			q.agent.settle(app.settle...)
			app.settle = nil
		}
		return done()
	})
}

// warns returns a condition: the agent's status has a text.
func (q *damagedQueue) warns(text string) func() bool {
	return func() bool {
		var status api.AgentStatus
		return q.agent.operate("GET", "/v1/status", "", &status) == nil && strings.Contains(strings.Join(status.Warnings, "\n"), text)
	}
}

// accountsForAll runs the jobs that are left, and wants all the others reported. It returns how many those are.
func (q *damagedQueue) accountsForAll(ran map[uint64]bool) (lost int) {
	q.t.Helper()
	q.workUntil("each job has run or is reported as lost", ran, func() bool {
		var status api.QueueStatus
		_ = q.agent.operate("GET", "/v1/queues/q", "", &status)
		lost = int(status.Lost)
		return lost+len(ran) == damagedJobs
	})
	if lost > 0 {
		eventually(q.t, "the status has the count", patience, q.warns(fmt.Sprintf("jobs (%d)", lost)))
		q.agent.shows(q.settings.probes, numbers{"fairlead_lost_jobs{queue=q}": float64(lost)})
	}
	return lost
}

func loseBlock(t *testing.T, file string) {
	t.Helper()
	injected(t, "damaged", "store")
	if err := os.Truncate(file, 0); err != nil {
		t.Fatal(err)
	}
}

func TestALostBlockIsReported(t *testing.T) {
	slow(t)
	t.Parallel()
	for block, name := range []string{"first", "middle", "last"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := startDamaged(t, startNATS(t), "")
			q.fill()
			q.offline(func() { loseBlock(t, q.server.blocks("FL_Q_q")[block]) })
			lost := q.accountsForAll(map[uint64]bool{})
			eventually(t, "the log has the count", patience, func() bool { return strings.Contains(q.agent.errs.String(), fmt.Sprint("jobs=", lost)) })
			q.offline(func() {})
			q.agent.publish("q", "afterwards")
			q.agent.wantRun([]note{{Data: "afterwards"}})
			equal(t, "lost jobs under the next leader", q.agent.queue("q").Lost, uint64(lost))
		})
	}
}

func TestAMissingBlockIsFoundAndRepaired(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startDamaged(t, startNATS(t), "")
	q.fill()
	q.agent.stop()
	q.server.restart(func() {
		wantStore(t, 0, []string{"check", q.server.dir})
		injected(t, "damaged", "store")
		if err := os.Remove(q.server.blocks("FL_Q_q")[1]); err != nil {
			t.Fatal(err)
		}
		wantStore(t, 1, []string{"check", q.server.dir}, "FL_Q_q is damaged", "the block is missing")
		wantStore(t, 0, []string{"repair", q.server.dir, "FL_Q_q", "--server-stopped"})
	})
	q.agent = startAgent(t, q.settings)
	equal(t, "jobs are reported as lost", q.accountsForAll(map[uint64]bool{}) > 0, true)
	q.server.kill()
	wantStore(t, 0, []string{"check", q.server.dir})
}

// The record lies where a purge up to it would crash the server.
func TestADamagedRecordCostsOneJob(t *testing.T) {
	slow(t)
	t.Parallel()
	q, ran := startDamaged(t, startNATS(t), ""), map[uint64]bool{}
	q.fill()
	q.offline(func() { flipBit(t, q.server.blocks("FL_Q_q")[2], "job-390") })
	equal(t, "lost jobs", q.accountsForAll(ran), 1)
	eventually(t, "the status names the damage", patience, q.warns("fairlead store check"))
	q.server.awaitStored("FL_Q_q", 1)
	q.repair("FL_Q_q")
	q.server.awaitStored("FL_Q_q", 0)
	equal(t, "lost jobs after the repair", q.accountsForAll(ran), 1)
}

func TestADamagedCompressedBlockIsNamedAndRepaired(t *testing.T) {
	slow(t)
	t.Parallel()
	q, ran := startDamaged(t, startNATS(t), ""), map[uint64]bool{}
	q.fill()
	q.offline(func() { flipBit(t, q.server.blocks("FL_Q_q")[1], "") })
	q.workUntil("the status names the damage", ran, q.warns("fairlead store check"))
	equal(t, "NATS is called unreachable", q.warns("not reachable")(), false)
	q.repair("FL_Q_q")
	if lost := q.accountsForAll(ran); lost > 25 { // one MiB
		t.Errorf("%d jobs are lost", lost)
	}
}

func TestADamagedDelayedJobHoldsUpNoOther(t *testing.T) {
	slow(t)
	t.Parallel()
	q, ran := startDamaged(t, startNATS(t), ", limits: {max_messages: 1}"), map[uint64]bool{}
	q.agent.publish("q", "fills the queue")
	for i := range 10 {
		q.agent.publish("q", fmt.Sprint("job-", i), api.HeaderDelay, "100ms")
	}
	(&trackedQueue{t: t, leader: q.agent}).awaitDue(10)
	q.offline(func() { blocks := q.server.blocks("FL_DELAY_q"); flipBit(t, blocks[len(blocks)-1], "job-3") })
	q.workUntil("the other jobs have run", ran, func() bool { return len(ran) == 10 })
	eventually(t, "the status names the damage", patience, q.warns("fairlead store check"))
	q.repair("FL_DELAY_q")
	eventually(t, "no job is delayed", patience, func() bool { return delayedList(t, q.agent, "q").Total == 0 })
}

func TestADamagedJournalIsNamedAndRepaired(t *testing.T) {
	slow(t)
	t.Parallel()
	q, jobs := startDamaged(t, startNATS(t), ""), notes(20, "job", note{})
	q.agent.batch("q", jobs...)
	q.agent.app("q").take(5, 5)
	q.offline(func() { blocks := q.server.blocks("FL_J_q"); flipBit(t, blocks[len(blocks)-1], `"term"`) })
	eventually(t, "the status names the damage", patience, q.warns("fairlead store check"))
	equal(t, "NATS is called unreachable", q.warns("not reachable")(), false)
	q.repair("FL_J_q")
	equal(t, "other jobs", len(q.agent.wantRun(jobs[5:])), 0)
}

func TestJobsThatOnlyAnotherReplicaHasAreNotPurged(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	q, ran := startDamaged(t, c.natsServer, ", storage: {replicas: 3}"), map[uint64]bool{}
	q.fill()
	q.agent.stop()
	damaged := c.nodes[0]
	lead := func(n *node) {
		const electionTime = 3 * time.Second
		var asked time.Time
		eventually(t, n.name+" leads the stream", 2*patience, func() bool {
			if c.leader("FL_Q_q") == n {
				return true
			}
			if time.Since(asked) > electionTime { // asking again sooner would abort the election
				asked = time.Now()
				_, _ = c.connect().Request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, n.name), patience)
			}
			return false
		})
	}
	c.awaitHealthy()
	damaged.restart(func() { loseBlock(t, damaged.blocks("FL_Q_q")[1]) })
	c.awaitHealthy()
	lead(damaged)
	q.agent = startAgent(t, q.settings)
	if lost := q.accountsForAll(ran); lost == 0 {
		t.Fatal("the damage has no effect")
	}
	eventually(t, "the status names the replica", patience, q.warns("that another replica has"))
	c.awaitStored("FL_Q_q", 0)
	lead(c.nodes[1])
	q.workUntil("all jobs have run", ran, func() bool { return len(ran) == damagedJobs })
	eventually(t, "no job counts as lost", patience, func() bool { return q.agent.queue("q").Lost == 0 })
}
