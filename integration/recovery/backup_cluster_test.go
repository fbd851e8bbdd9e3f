//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A busyQueue has publishers, workers and an operator who keep jobs moving between all streams of q.
type busyQueue struct {
	stop func()

	mu       sync.Mutex
	accepted []string // ids, which are also the payloads
	acked    []string
}

// keepBusy publishes jobs that are acked, delayed, or rejected and then retried.
func keepBusy(a *harness.Agent) *busyQueue {
	b, done := new(busyQueue), make(chan struct{})
	var all sync.WaitGroup
	repeat := func(step func(i int)) {
		all.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				case <-time.After(2 * time.Millisecond):
					step(i)
				}
			}
		})
	}
	b.stop = sync.OnceFunc(func() { close(done); all.Wait() })
	a.T.Cleanup(b.stop)
	for kind, more := range map[string][]string{"plain": nil, "poison": nil, "delayed": {api.HeaderDelay, "300ms"}} {
		repeat(func(i int) {
			id := fmt.Sprint(kind, i)
			answer, _, err := a.Call(a.HTTP, http.MethodPost, "/v1/queues/q/messages", []byte(id), append(more, api.HeaderKey, "acme", api.HeaderID, id)...)
			if err == nil && answer.StatusCode == http.StatusCreated {
				b.note(&b.accepted, id)
			}
		})
	}
	app := a.App("q")
	var acking []string
	repeat(func(int) {
		got, err := app.TryPull(100, 100*time.Millisecond)
		if err != nil {
			return
		}
		if len(app.Failed) == 0 {
			b.note(&b.acked, acking...)
		}
		acking, app.Failed = nil, nil
		for _, d := range got {
			if strings.HasPrefix(d.ID, "poison") && !d.DeadRetry {
				app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Reject})
			} else {
				app.Settle, acking = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Ack, Output: api.JSON(`"` + d.ID + `"`)}), append(acking, d.ID)
			}
		}
	})
	repeat(func(int) {
		a.AdminCall("POST", "/v1/queues/q/dead/retry", `{"all":true,"key":"acme","max":10}`, new(api.DeadRetried))
		time.Sleep(50 * time.Millisecond) // leaves some dead letters behind
	})
	return b
}

func (b *busyQueue) note(list *[]string, ids ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*list = append(*list, ids...)
}

func (b *busyQueue) soFar() (accepted, acked []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accepted, b.acked
}

// Each backup is restored onto a new cluster of the other version. The queue is nearly full, so its leader removes jobs at once.
func TestABusyClusterIsRestoredOntoANewOne(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, binaries := range map[string][2]string{"oldest to newest": {harness.OldestNATS(t), harness.NATSBinary}, "newest to oldest": {harness.NATSBinary, harness.OldestNATS(t)}} {
		t.Run(name, func(t *testing.T) {
			const parked = 5000
			s := harness.Settings{YAML: fmt.Sprintf(`queues:
  - {name: q, fair_share: true, history: 1h, ack_wait: 3s, dedup_window: 1s, storage: {replicas: 3}, limits: {max_messages: %d}, plans: {default: {weight: 1}, gold: {weight: 5}}}
capsules: [{name: q, queues: [q], concurrency: 1000}]
`, parked+300)}
			dir, waiting := harness.TempDir(t), harness.BatchJobs(parked, "parked", harness.BatchJob{Key: "globex"})
			var accepted, acked []string
			if !t.Run("backup", func(t *testing.T) { // the cluster ends with this test
				c := harness.StartClusterOf(t, binaries[0])
				createYearOldQueue(c.NATSServer)
				s.NATS = c.URL
				a := harness.StartAgent(t, s)
				a.MustRun("plan", "q", "acme", "gold")
				a.MustRun("pause", "q", "--key", "globex")
				a.Batch("q", waiting...)
				busy := keepBusy(a)
				harness.Eventually(t, "delayed jobs are running", 2*harness.Timeout, func() bool {
					accepted, acked = busy.soFar()
					return len(acked) > 300 && strings.Contains(strings.Join(acked, " "), "delayed")
				})
				a.MustRun("backup", "create", dir, "--config", configPath(a))
				busy.stop()
			}) {
				return
			}

			c := harness.StartClusterOf(t, binaries[1])
			s.NATS = c.URL
			restoreWith(t, s, dir)
			c.Leader("FL_Q_q").Kill() // the other replicas must be complete
			a := harness.StartAgent(t, s)
			harness.Eventually(t, "the queue has a leader", 2*harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
			a.MustRun("resume", "q", "--key", "globex")
			wantAllEnded(a, waiting, accepted, acked)
			var tenant api.Tenant
			a.AdminCall("GET", "/v1/queues/q/keys/acme", "", &tenant)
			harness.Equal(t, "the plan", tenant.Plan, "gold")
			a.Batch("q", harness.BatchJob{Data: "new"})
			a.WantRun([]harness.BatchJob{{Data: "new"}})
			a = passSkippedSequences(c.NATSServer, a, s)
			harness.Equal(t, "lost jobs", a.Queue("q").Lost, 0)
		})
	}
}

// wantAllEnded runs the restored jobs until none is left. Each job that was accepted before the backup must have a result or a dead
// letter, and one that was acked by then must not run again.
func wantAllEnded(a *harness.Agent, waiting []harness.BatchJob, accepted, acked []string) {
	a.T.Helper()
	ran, app := a.WantRun(waiting), a.App("q")
	harness.Eventually(a.T, "no job is left", 2*harness.Timeout, func() bool {
		got, _ := app.TryPull(100, 200*time.Millisecond)
		for _, id := range harness.Payloads(got) {
			ran[id]++
		}
		app.Ack(got...)
		app.Flush()
		var tenant api.Tenant
		return a.AdminCall("GET", "/v1/queues/q/keys/acme", "", &tenant) == nil && tenant.Waiting+tenant.Delayed == 0 && a.States("key=acme&state=running") == ""
	})
	results, dead := map[string]string{}, map[string]bool{}
	for _, job := range a.ListJobs("key=acme&state=done") {
		results[job.ID] = string(job.Output)
	}
	for _, letter := range a.Dead("q") {
		dead[letter.ID] = true
	}
	for _, id := range accepted {
		if _, done := results[id]; !done && !dead[id] {
			a.T.Errorf("%s has neither ended nor run: %q", id, a.States("key=acme&id="+id))
		}
	}
	for _, id := range acked {
		if ran[id] > 0 || results[id] != `"`+id+`"` {
			a.T.Errorf("%s was acked before the backup; it has run %d more times, and has the result %q", id, ran[id], results[id])
		}
	}
	a.T.Logf("accepted %d, acked %d, restored to run %d, dead letters %d", len(accepted), len(acked), len(ran), len(dead))
}

// This is the recipe of docs/cluster.md.
func TestGrowingToThreeServers(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const queue = "queues: [{name: q, history: 1h, steps: true, limits: {max_bytes: 64MiB}, storage: {replicas: %d}}]"
	c := harness.StartCluster(t)
	for name, old := range map[string]string{"embedded": "", "single": harness.StartNATS(t).URL} {
		t.Run(name, func(t *testing.T) {
			a := harness.StartAgent(t, harness.Settings{NATS: old, YAML: fmt.Sprintf(queue, 1)})
			done := a.Submit("done")
			a.RunNext(api.Settlement{Result: api.Ack, Output: api.JSON(`"result"`)})
			a.Submit("dead")
			a.RunNext(api.Settlement{Result: api.Reject})
			harness.Eventually(t, "the dead letter is stored", harness.Timeout, func() bool { return a.Queue("q").Dead == 1 })
			a.Submit("delayed", api.HeaderDelay, "1h")
			a.MustRun("schedules", "set", "q", "yearly", "--cron", "0 3 29 2 *")
			waiting := harness.BatchJobs(100, "job", harness.BatchJob{})
			a.Batch("q", waiting...)
			a.Stop()

			dir, cluster := harness.TempDir(t), harness.Settings{NATS: c.URL, YAML: fmt.Sprintf(queue, 3)}
			a.MustRun("backup", "create", dir, "--config", configPath(a))
			restoreWith(t, cluster, dir)
			a = harness.StartAgent(t, cluster)
			harness.Equal(t, "jobs that ran again", len(a.WantRun(waiting)), 0)
			harness.Equal(t, "the result", string(a.JobBySeq(done.Seq).Output), `"result"`)
			harness.Equal(t, "dead letters", len(a.Dead("q")), 1)
			harness.Equal(t, "delayed jobs", len(harness.DelayedList(t, a, "q").Delayed), 1)
			harness.WantText(t, a.MustRun("schedules", "list", "q"), "yearly")
			a.Stop()

			js := c.JetStream()
			for stream := range js.ListStreams(t.Context()).Info() {
				harness.Equal(t, "the replicas of "+stream.Config.Name, stream.Config.Replicas, 3)
				if err := js.DeleteStream(t.Context(), stream.Config.Name); err != nil { // for the next case
					t.Fatal(err)
				}
			}
		})
	}
}
