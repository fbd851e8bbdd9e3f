//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const publishPath = "/v1/queues/q/messages"

var (
	acks        = always(api.Settlement{Result: api.Ack})
	subscribing = []string{"history: 24h", "history: 24h\n    subscribe: [news]"}
)

// storageTrials lists what a busy tenant can do to each store. The quiet tenant must lose nothing.
var storageTrials = []struct {
	name  string
	edits []string
	run   func(q *sharedQueue)
}{
	{"jobs", nil, func(q *sharedQueue) { floodJobs(q, publishPath, func() { q.publishQuiet() }) }},
	{"events", subscribing, func(q *sharedQueue) {
		floodJobs(q, "/v1/events/news", func() {
			for range quietTries {
				q.agent().Emit("news", strings.Repeat("x", 2500), api.HeaderKey, "quiet")
			}
		})
	}},
	{"ring", []string{"    limits:\n", "    limits:\n      overflow: ring\n"}, func(q *sharedQueue) {
		q.publishQuiet(api.HeaderPriority, "low")
		q.flood(func() { harness.Equal(q.T, "accepted jobs", q.offer(60, publishPath), 60) })
		q.work(acks, ran("quiet", quietTries))
	}},
	{"delayed jobs", nil, func(q *sharedQueue) {
		q.offer(1, publishPath, api.HeaderDelay, "1h", api.HeaderID, "first")
		q.flood(func() { q.offer(60, publishPath, api.HeaderDelay, "1h") })
		q.wantAtShare(api.StoreDelayed, 40, "delayed_bytes")
		harness.Equal(q.T, "accepted repeats", q.offer(1, publishPath, api.HeaderDelay, "1h", api.HeaderID, "first"), 1)
		q.publishQuiet(api.HeaderDelay, "1s")
		q.work(acks, ran("quiet", quietTries))
	}},
	{"many results", []string{"history: 24h", "history: {max_jobs: 150}"}, func(q *sharedQueue) { floodHistory(q, 300, 10) }},
	{"large results", nil, func(q *sharedQueue) { floodHistory(q, 80, 30_000) }},
	{"a ring of dead letters", []string{"max_bytes: 2MiB", "max_bytes: 16MiB", "{overflow: ring}", "{overflow: ring, min_age: 0s}"}, func(q *sharedQueue) {
		floodDeadLetters(q)
		harness.Eventually(q.T, "no failed job waits", harness.Timeout, func() bool { return q.agent().Queue("q").Delayed == 0 })
		if status, h := q.agent().Queue("q"), q.holding("busy", api.StoreDead); status.DeadDropped < 100 || h.Held.Count < 60 || h.Used.Bytes > h.Limit.Bytes*7/10 {
			q.Errorf("%d dead letters were dropped, and the busy tenant holds %+v", status.DeadDropped, h)
		}
	}},
	{"dead letters", []string{"max_bytes: 2MiB", "max_bytes: 16MiB", "dead_letters: {overflow: ring}", ""}, func(q *sharedQueue) {
		floodDeadLetters(q)
		q.wantAtShare(api.StoreDead, 30, "fairlead dead purge q --key 'busy'")
		// Each retry makes room for a failed job that has waited, so all of them come back.
		q.work(acks, func(runs map[string]int) bool {
			if busy := q.tenant("busy"); busy.Waiting == 0 && busy.Dead > 0 {
				q.agent().MustRun("dead", "retry", "q", "--all", "--key", "busy")
			}
			return runs["busy"] == 400
		})
	}},
	{"steps", nil, func(q *sharedQueue) {
		handle := func(a *harness.Agent, d api.Delivery) api.Settlement {
			if d.Key == "quiet" {
				a.Step(d, "a", string(harness.OutputOf(10_000)))
				return api.Settlement{Result: api.Ack}
			}
			if status, _, refusal := a.TryStep(d, "a", string(harness.OutputOf(40_000))); refusal != nil && status != http.StatusConflict {
				q.Errorf("the busy tenant's step: %v", refusal)
			}
			return api.Settlement{Result: api.Snooze, Delay: "1h", Pause: api.PauseSleep}
		}
		q.publishBusy(200, "")
		q.flood(func() { q.work(handle, q.isHeldBack) })
		q.wantAtShare(api.StoreSteps, 20, "step_bytes")
		q.publishQuiet()
		q.work(handle, ran("quiet", quietTries))
	}},
	{"retries", []string{"journal_bytes: 2MiB", "journal_bytes: 1MiB"}, func(q *sharedQueue) {
		q.publishQuiet()
		q.work(acks, ran("quiet", quietTries))
		q.publishBusy(1000, "")
		q.flood(func() {
			harness.Equal(q.T, "repeated jobs", q.work(always(api.Settlement{Result: api.Nack, Delay: "1h"}), q.isHeldBack)["quiet"], 0)
		})
		q.wantAtShare(api.StoreRetrying, 20, "max_retrying")
	}},
}

func floodJobs(q *sharedQueue, path string, sendQuiet func()) {
	accepted := q.offer(1, path, api.HeaderID, "first")
	q.flood(func() {
		for range 60 {
			// An agent cannot count another one's events until NATS has copied them, as docs/storage-reference.md says.
			if path != publishPath && len(q.agents) > 1 {
				harness.Eventually(q.T, "the events are copied", harness.Timeout, func() bool { return q.tenant("busy").Waiting >= uint64(accepted) })
			}
			accepted += q.offer(1, path)
		}
	})
	harness.Eventually(q.T, "the jobs have arrived", harness.Timeout, func() bool { return q.holding("busy", api.StoreJobs).Held.Count == int64(accepted) })
	q.wantAtShare(api.StoreJobs, 40, "limits")
	harness.Equal(q.T, "accepted repeats of a stored id", q.offer(3, path, api.HeaderID, "first"), 3)
	harness.Equal(q.T, "accepted tries of a new id", q.offer(3, path, api.HeaderID, "later"), 0)
	sendQuiet()
	runs := q.work(acks, func(runs map[string]int) bool { return runs["busy"] >= accepted && runs["quiet"] >= quietTries })
	harness.Equal(q.T, "the busy tenant's runs", runs["busy"], accepted)
	q.offer(1, path, api.HeaderID, "later")
	q.work(acks, ran("busy", 1))
}

// floodDeadLetters lets 400 of the busy tenant's jobs die, between two rounds of the quiet tenant's.
func floodDeadLetters(q *sharedQueue) {
	rejects := always(api.Settlement{Result: api.Reject})
	quietDie := func(total uint64) {
		q.publishQuiet(api.HeaderLock, "file")
		q.work(rejects, func(map[string]int) bool { return q.tenant("quiet").Dead == total })
	}
	quietDie(quietTries)
	q.flood(func() {
		q.publishBusy(200, strings.Repeat("x", 8000))
		q.work(rejects, ran("busy", 200))
	})
	quietDie(2 * quietTries)
}

func floodHistory(q *sharedQueue, jobs, outputBytes int) {
	seqs := q.publishQuiet()
	q.work(always(api.Settlement{Result: api.Ack, Output: "7"}), ran("quiet", quietTries))
	q.flood(func() {
		q.publishBusy(jobs, "")
		q.work(always(api.Settlement{Result: api.Ack, Output: harness.OutputOf(outputBytes)}), ran("busy", jobs))
	})
	for _, seq := range seqs {
		harness.Equal(q.T, "the quiet tenant's result", string(q.agent().JobBySeq(seq).Output), "7")
	}
	harness.Equal(q.T, "the quiet tenant's listed jobs", len(q.agent().ListJobs("key=quiet&state=done")), quietTries)
	if h := q.holding("busy", api.StoreHistory); !h.AtShare || h.Held.Count >= int64(jobs) || h.Held.Count < int64(jobs/4) {
		q.Errorf("the busy tenant holds %+v", h)
	}
}

func startSharedAlone(t *testing.T, edits ...string) *sharedQueue {
	server := harness.StartNATS(t)
	return startShared(t, server.URL, 1, starterQueue(t, edits...))
}

func TestOneTenantCannotTakeTheStorage(t *testing.T) {
	for _, trial := range storageTrials {
		harness.RunVirtually(t, trial.name, func(t *testing.T) { trial.run(startSharedAlone(t, trial.edits...)) })
	}
}

func TestOneTenantCannotTakeTheStorageOfACluster(t *testing.T) {
	harness.Slow(t)
	for _, trial := range storageTrials {
		t.Run(trial.name, func(t *testing.T) {
			harness.Parallel(t)
			yaml := starterQueue(t, trial.edits...)
			trial.run(startShared(t, harness.StartCluster(t).URL, 3, yaml))
		})
	}
}

func TestOneBatchGetsItsShareInOrder(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t)
		line := fmt.Sprintf("{\"key\":\"busy\",\"data\":%s}\n", harness.OutputOf(10_000))
		var last uint64
		for i, r := range q.agent().BatchText("q", []byte(strings.Repeat(line, 250))) {
			if r.Error == nil && i > 0 && r.Seq != last+1 {
				t.Fatalf("line %d has the sequence %d, after %d", i, r.Seq, last)
			}
			last = r.Seq
		}
		q.wantAtShare(api.StoreJobs, 40, "limits")
	})
}

func TestTheDueJobsOfATenantAtItsShareWaitAlone(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t)
		accepted := q.offer(10, publishPath, api.HeaderDelay, "1s") + q.offer(60, publishPath)
		q.publishQuiet(api.HeaderDelay, "2s")
		time.Sleep(3 * time.Second)
		harness.Equal(t, "delayed jobs of the two tenants", fmt.Sprint(q.tenant("busy").Delayed, q.tenant("quiet").Delayed), "10 0")
		q.work(acks, ran("busy", accepted))
	})
}

func TestASavedHistoryEntryKeepsItsExpiryAndItsErasure(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, "history: 24h", "history: {max_jobs: 100, max_age: 20s}")
		q.publishQuiet()
		q.agent().Publish("q", "", api.HeaderKey, "gone")
		q.work(acks, ran("quiet", quietTries))
		postAsOperator[api.Erased](q.agent(), "/keys/gone/erase", "")
		time.Sleep(10 * time.Second)
		q.publishBusy(200, "")
		q.work(acks, ran("busy", 200))
		harness.Equal(t, "the erased tenant's entries", q.holding("gone", api.StoreHistory).Held.Count, 0)
		harness.Equal(t, "jobs before their expiry", len(q.agent().ListJobs("key=quiet")), quietTries)
		time.Sleep(11 * time.Second)
		harness.Equal(t, "jobs after their expiry", len(q.agent().ListJobs("key=quiet")), 0)
	})
}

func TestOneTenantCannotTakeAnAgentsWaits(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t)
		a := q.agent()
		var lines strings.Builder
		busy := a.Publish("q", "", api.HeaderKey, "busy", api.HeaderID, "x").Seq
		for ref := range 12_900 {
			fmt.Fprintf(&lines, "{\"ref\":%d,\"key\":\"busy\",\"id\":\"x\",\"wait\":\"2s\"}\n", ref+1000)
		}
		for ref, seq := range append(slices.Repeat([]uint64{busy}, 100), q.publishQuiet()...) {
			fmt.Fprintf(&lines, "{\"ref\":%d,\"seq\":%d,\"wait\":\"2s\"}\n", ref+1, seq)
		}
		_, text, err := a.Call(a.HTTP, "POST", "/v1/queues/q/jobs/wait", []byte(lines.String()))
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "the quiet tenant's answers", strings.Count(string(text), `"key":"quiet"`), quietTries)
		harness.Equal(t, "the busy tenant's answers", strings.Count(string(text), `"key":"busy"`), 6000)
	})
}

func TestOneLargeJobAtANewAgentDoesNotPutATenantAtItsShare(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t)
		q.publishQuiet()
		q.flood(func() { q.offer(30, publishPath) })
		for range 2 {
			q.agent().Publish("q", strings.Repeat("x", 100_000), api.HeaderKey, "quiet")
		}
	})
}
