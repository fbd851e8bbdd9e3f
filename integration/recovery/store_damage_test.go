//go:build long

package recovery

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
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// blockFiles returns the files with the messages of a stream, the oldest first. There must be fewer than ten.
func blockFiles(s *harness.NATSServer, stream string) []string {
	s.T.Helper()
	files, err := filepath.Glob(filepath.Join(s.Dir, "jetstream", "*", "streams", stream, "msgs", "*.blk"))
	if err != nil || len(files) == 0 {
		s.T.Fatalf("the blocks of %s: %v", stream, err)
	}
	return files
}

// flipBit changes one bit of a file: at the last place that has a text, or without one in the middle.
func flipBit(t *testing.T, file, text string) {
	t.Helper()
	harness.LogFault(t, "damaged", "store")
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
	server   *harness.NATSServer
	settings harness.Settings
	agent    *harness.Agent
}

func startDamaged(t *testing.T, server *harness.NATSServer, more string) *damagedQueue {
	t.Helper()
	// A starting server reads the messages of the dedup window, and takes long over a damaged block there.
	q := &damagedQueue{t: t, server: server, settings: harness.Settings{
		NATS: server.URL, Probes: fmt.Sprint("127.0.0.1:", harness.FreePort(t)),
		YAML: "queues: [{name: q, dedup_window: 1s" + more + "}]\ncapsules: [{name: q, queues: [q], concurrency: 1000}]\n",
	}}
	q.agent = harness.StartAgent(t, q.settings)
	return q
}

func (q *damagedQueue) fill() {
	jobs := make([]harness.BatchJob, damagedJobs)
	for i := range jobs {
		jobs[i].Data = fmt.Sprintf("job-%03d ", i)
		for len(jobs[i].Data) < 50_000 {
			jobs[i].Data += strings.Repeat(rand.Text(), 4)
		}
	}
	for part := range slices.Chunk(jobs, 50) {
		q.agent.Batch("q", part...)
	}
	time.Sleep(time.Second) // the dedup window
}

// offline does something while neither the agent nor the server runs.
func (q *damagedQueue) offline(do func()) {
	q.agent.Stop()
	q.server.Restart(do)
	q.agent = harness.Launch(q.t, q.settings)
	harness.Eventually(q.t, "the agent answers", harness.Timeout, func() bool { _, _, code := harness.Command(q.t, q.agent, "status"); return code != exitNoAgent })
}

// repair does what the manual says.
func (q *damagedQueue) repair(stream string) {
	q.t.Helper()
	q.offline(func() {
		if said, _, code := harness.Command(q.t, nil, "store", "check", q.server.Dir); code != 1 || !strings.Contains(said, stream+" is damaged") {
			q.t.Fatalf("store check exits with %d: %s", code, said)
		}
		if _, said, code := harness.Command(q.t, nil, "store", "repair", q.server.Dir, stream); code != 2 {
			q.t.Fatalf("store repair without its flag exits with %d: %s", code, said)
		}
		for _, args := range [][]string{{"store", "repair", q.server.Dir, stream, "--server-stopped"}, {"store", "check", q.server.Dir}} {
			if _, said, code := harness.Command(q.t, nil, args...); code != 0 {
				q.t.Fatalf("%v exits with %d: %s", args, code, said)
			}
		}
	})
}

// workUntil runs jobs until a condition holds, and notes each one that has run.
func (q *damagedQueue) workUntil(what string, ran map[uint64]bool, done func() bool) {
	q.t.Helper()
	app := q.agent.App("q")
	harness.Eventually(q.t, what, 2*harness.Timeout, func() bool {
		got, _ := app.TryPull(50, 200*time.Millisecond)
		for _, d := range got {
			ran[d.Seq] = true
		}
		if app.Ack(got...); len(got) > 0 {
			q.agent.Settle(app.Settle...)
			app.Settle = nil
		}
		return done()
	})
}

// warns returns a condition: the agent's status has a text.
func (q *damagedQueue) warns(text string) func() bool {
	return func() bool {
		var status api.AgentStatus
		return q.agent.AdminCall("GET", "/v1/status", "", &status) == nil && strings.Contains(strings.Join(status.Warnings, "\n"), text)
	}
}

// accountsForAll runs the jobs that are left, and wants all the others reported. It returns how many those are.
func (q *damagedQueue) accountsForAll(ran map[uint64]bool) (lost int) {
	q.t.Helper()
	q.workUntil("each job has run or is reported as lost", ran, func() bool {
		var status api.QueueStatus
		_ = q.agent.AdminCall("GET", "/v1/queues/q", "", &status)
		lost = int(status.Lost)
		return lost+len(ran) == damagedJobs
	})
	if lost > 0 {
		harness.Eventually(q.t, "the status has the count", harness.Timeout, q.warns(fmt.Sprintf("jobs (%d)", lost)))
		q.agent.AwaitMetrics(q.settings.Probes, harness.Metrics{"fairlead_lost_jobs{queue=q}": float64(lost)})
	}
	return lost
}

func loseBlock(t *testing.T, file string) {
	t.Helper()
	harness.LogFault(t, "damaged", "store")
	if err := os.Truncate(file, 0); err != nil {
		t.Fatal(err)
	}
}

func TestALostBlockIsReported(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for block, name := range []string{"first", "middle", "last"} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			q := startDamaged(t, harness.StartNATS(t), "")
			q.fill()
			q.offline(func() { loseBlock(t, blockFiles(q.server, "FL_Q_q")[block]) })
			lost := q.accountsForAll(map[uint64]bool{})
			harness.Eventually(t, "the log has the count", harness.Timeout, func() bool { return strings.Contains(q.agent.Stderr.String(), fmt.Sprint("jobs=", lost)) })
			q.offline(func() {})
			q.agent.Publish("q", "afterwards")
			q.agent.WantRun([]harness.BatchJob{{Data: "afterwards"}})
			harness.Equal(t, "lost jobs under the next leader", q.agent.Queue("q").Lost, uint64(lost))
		})
	}
}

func TestAMissingBlockIsFoundAndRepaired(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := startDamaged(t, harness.StartNATS(t), "")
	q.fill()
	q.agent.Stop()
	q.server.Restart(func() {
		wantStore(t, 0, []string{"check", q.server.Dir})
		harness.LogFault(t, "damaged", "store")
		if err := os.Remove(blockFiles(q.server, "FL_Q_q")[1]); err != nil {
			t.Fatal(err)
		}
		wantStore(t, 1, []string{"check", q.server.Dir}, "FL_Q_q is damaged", "the block is missing")
		wantStore(t, 0, []string{"repair", q.server.Dir, "FL_Q_q", "--server-stopped"})
	})
	q.agent = harness.StartAgent(t, q.settings)
	harness.Equal(t, "jobs are reported as lost", q.accountsForAll(map[uint64]bool{}) > 0, true)
	q.server.Kill()
	wantStore(t, 0, []string{"check", q.server.Dir})
}

// The record lies where a purge up to it would crash the server.
func TestADamagedRecordCostsOneJob(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q, ran := startDamaged(t, harness.StartNATS(t), ""), map[uint64]bool{}
	q.fill()
	q.offline(func() { flipBit(t, blockFiles(q.server, "FL_Q_q")[2], "job-390") })
	harness.Equal(t, "lost jobs", q.accountsForAll(ran), 1)
	harness.Eventually(t, "the status names the damage", harness.Timeout, q.warns("fairlead store check"))
	q.server.AwaitStored("FL_Q_q", 1)
	q.repair("FL_Q_q")
	q.server.AwaitStored("FL_Q_q", 0)
	harness.Equal(t, "lost jobs after the repair", q.accountsForAll(ran), 1)
}

func TestADamagedCompressedBlockIsNamedAndRepaired(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q, ran := startDamaged(t, harness.StartNATS(t), ""), map[uint64]bool{}
	q.fill()
	q.offline(func() { flipBit(t, blockFiles(q.server, "FL_Q_q")[1], "") })
	q.workUntil("the status names the damage", ran, q.warns("fairlead store check"))
	harness.Equal(t, "NATS is called unreachable", q.warns("not reachable")(), false)
	q.repair("FL_Q_q")
	if lost := q.accountsForAll(ran); lost > 25 { // one MiB
		t.Errorf("%d jobs are lost", lost)
	}
}

func TestADamagedDelayedJobHoldsUpNoOther(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q, ran := startDamaged(t, harness.StartNATS(t), ", limits: {max_messages: 1}"), map[uint64]bool{}
	q.agent.Publish("q", "fills the queue")
	for i := range 10 {
		q.agent.Publish("q", fmt.Sprint("job-", i), api.HeaderDelay, "100ms")
	}
	(&harness.TrackedQueue{T: t, Leader: q.agent}).AwaitDue(10)
	q.offline(func() { blocks := blockFiles(q.server, "FL_DELAY_q"); flipBit(t, blocks[len(blocks)-1], "job-3") })
	q.workUntil("the other jobs have run", ran, func() bool { return len(ran) == 10 })
	harness.Eventually(t, "the status names the damage", harness.Timeout, q.warns("fairlead store check"))
	q.repair("FL_DELAY_q")
	harness.Eventually(t, "no job is delayed", harness.Timeout, func() bool { return harness.DelayedList(t, q.agent, "q").Total == 0 })
}

func TestADamagedJournalIsNamedAndRepaired(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q, jobs := startDamaged(t, harness.StartNATS(t), ""), harness.BatchJobs(20, "job", harness.BatchJob{})
	q.agent.Batch("q", jobs...)
	q.agent.App("q").Take(5, 5)
	q.offline(func() { blocks := blockFiles(q.server, "FL_J_q"); flipBit(t, blocks[len(blocks)-1], `"term"`) })
	harness.Eventually(t, "the status names the damage", harness.Timeout, q.warns("fairlead store check"))
	harness.Equal(t, "NATS is called unreachable", q.warns("not reachable")(), false)
	q.repair("FL_J_q")
	harness.Equal(t, "other jobs", len(q.agent.WantRun(jobs[5:])), 0)
}

func TestJobsThatOnlyAnotherReplicaHasAreNotPurged(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	q, ran := startDamaged(t, c.NATSServer, ", storage: {replicas: 3}"), map[uint64]bool{}
	q.fill()
	q.agent.Stop()
	damaged := c.Nodes[0]
	lead := func(n *harness.Node) {
		const electionTime = 3 * time.Second
		var asked time.Time
		harness.Eventually(t, n.Name+" leads the stream", 2*harness.Timeout, func() bool {
			if c.Leader("FL_Q_q") == n {
				return true
			}
			if time.Since(asked) > electionTime { // asking again sooner would abort the election
				asked = time.Now()
				_, _ = c.Connect().Request("$JS.API.STREAM.LEADER.STEPDOWN.FL_Q_q", fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, n.Name), harness.Timeout)
			}
			return false
		})
	}
	c.AwaitHealthy()
	damaged.Restart(func() { loseBlock(t, blockFiles(damaged.NATSServer, "FL_Q_q")[1]) })
	c.AwaitHealthy()
	lead(damaged)
	q.agent = harness.StartAgent(t, q.settings)
	if lost := q.accountsForAll(ran); lost == 0 {
		t.Fatal("the damage has no effect")
	}
	harness.Eventually(t, "the status names the replica", harness.Timeout, q.warns("that another replica has"))
	c.AwaitStored("FL_Q_q", 0)
	lead(c.Nodes[1])
	q.workUntil("all jobs have run", ran, func() bool { return len(ran) == damagedJobs })
	harness.Eventually(t, "no job counts as lost", harness.Timeout, func() bool { return q.agent.Queue("q").Lost == 0 })
}
