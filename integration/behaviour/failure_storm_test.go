//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

var (
	rejects       = always(api.Settlement{Result: api.Reject, Reason: "a bad deploy"})
	withoutShares = []string{", storage: true}", "}"}
)

// failUntilRefused lets jobs of the given size fail, until the failed jobs have filled the dead letters and then the queue.
// It returns their payloads' beginnings.
func (q *sharedQueue) failUntilRefused(size int, key func(int) string) (names []string) {
	for refusals := 0; refusals < 3; {
		name := fmt.Sprint(len(names), " ")
		if _, refusal := q.agent().TryPublish("q", name+strings.Repeat("x", size), api.HeaderKey, key(len(names))); refusal != nil {
			refusals++
			time.Sleep(2 * time.Second)
			continue
		}
		if names = append(names, name); len(names) > 500 {
			q.Fatalf("the queue is never full, and %d dead letters were dropped", q.agent().Queue("q").DeadDropped)
		}
		q.agent().RunNext(api.Settlement{Result: api.Reject})
	}
	return names
}

func oneTenant(int) string { return "busy" }

func TestAStormOfFailuresDropsNoJob(t *testing.T) {
	for name, c := range map[string]struct {
		edits []string
		key   func(int) string
	}{
		"one tenant":           {nil, oneTenant},
		"a key for each user":  {nil, func(i int) string { return fmt.Sprint("user", i) }},
		"no shares":            {withoutShares, oneTenant},
		"a limit on the count": {slices.Concat(withoutShares, []string{"    limits:\n", "    limits:\n      max_messages: 20\n"}), oneTenant},
		"a limit for the key":  {[]string{"    limits:\n", "    limits:\n      max_messages_per_key: 20\n"}, oneTenant},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := startSharedAlone(t, c.edits...)
			names := q.failUntilRefused(15_000, c.key)
			q.flood(func() {})
			a := q.agent()
			harness.Eventually(t, "every job is kept, and the status says that some wait", harness.Timeout, func() bool {
				status := a.Queue("q")
				return status.FailedWaiting >= 20 && int(status.Dead)+status.FailedWaiting == len(names) &&
					a.HasWarning("168h", "dead_letters.min_age", "fairlead dead retry q --all")
			})

			var retry sync.WaitGroup
			var totals string
			retry.Go(func() { totals, _, _ = harness.Command(t, a, "dead", "retry", "q", "--all") })
			var done []string
			q.work(func(_ *harness.Agent, d api.Delivery) api.Settlement {
				time.Sleep(20 * time.Millisecond)
				done = append(done, strings.TrimRight(*d.Data, "x"))
				return api.Settlement{Result: api.Ack}
			}, func(map[string]int) bool { return len(done) >= len(names) })
			retry.Wait()
			harness.Equal(t, "the totals", totals, fmt.Sprintf("{\"retried\":%d,\"failed\":0}\n", len(names)))
			harness.Equal(t, "the jobs that are done", fmt.Sprint(slices.Sorted(slices.Values(done))), fmt.Sprint(slices.Sorted(slices.Values(names))))
			harness.Eventually(t, "the warning has gone", harness.Timeout, func() bool { return !a.HasWarning("dead_letters.min_age") })
		})
	}
}

func TestARingDropsAFailedJobAtItsMinAge(t *testing.T) {
	for name, edits := range map[string][]string{"shares": nil, "no shares": withoutShares} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := startSharedAlone(t, slices.Concat(edits, []string{"{overflow: ring}", "{overflow: ring, min_age: 5m}", "max_bytes: 2MiB", "max_bytes: 16MiB"})...)
			began := time.Now()
			q.publishBusy(200, strings.Repeat("x", 30_000))
			q.work(rejects, ran("busy", 200))
			ended := time.Now()
			q.flood(func() {}) // the next leader knows when the jobs have failed
			a := q.agent()

			time.Sleep(time.Until(began.Add(5*time.Minute - time.Second)))
			status := a.Queue("q")
			harness.Equal(t, "the kept and the dropped jobs just before", fmt.Sprint(int(status.Dead)+status.FailedWaiting, status.DeadDropped), "200 0")
			time.Sleep(time.Until(ended.Add(5*time.Minute + 10*time.Second)))
			status = a.Queue("q")
			harness.Equal(t, "the waiting jobs, and all others", fmt.Sprint(status.Delayed, status.Dead+status.DeadDropped), "0 200")

			// The letters that have waited are old already, so they make way at once.
			q.publishBusy(20, strings.Repeat("y", 30_000))
			q.work(rejects, ran("busy", 20))
			time.Sleep(3 * time.Second)
			harness.Equal(t, "the waiting jobs after more failures", a.Queue("q").Delayed, 0)
		})
	}
}

func TestEvictedJobsNeverWaitForRoomInARing(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, slices.Concat(withoutShares, []string{
			"{overflow: ring}", "{overflow: ring, evicted: true}", "    limits:\n", "    limits:\n      max_messages: 5\n      overflow: ring\n",
		})...)
		q.publishBusy(1, "failed")
		q.work(rejects, ran("busy", 1))
		harness.Equal(t, "accepted jobs", q.offer(100, publishPath), 100)
		harness.WantText(t, q.agent().MustRun("dead", "list", "q", "--reason", "rejected"), "a bad deploy")
	})
}

func TestAYoungFailedJobLosesOnlyItsSteps(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, "max_bytes: 2MiB", "max_bytes: 16MiB", "dead_letter_bytes: 2MiB", "dead_letter_bytes: 1MiB")
		a := q.agent()
		var seqs []uint64
		for range 100 { // most of them wait for room
			q.publishBusy(1, strings.Repeat("x", 50_000))
			job := a.App("q").Hold(1)[0]
			a.Step(job, "read", string(harness.OutputOf(40_000)))
			a.SettleOne(job, api.Settlement{Result: api.Reject})
			seqs = append(seqs, job.Seq)
			time.Sleep(200 * time.Millisecond)
		}
		status := a.Queue("q")
		harness.Equal(t, "the kept jobs, and what holds jobs back", fmt.Sprint(int(status.Dead)+status.FailedWaiting, status.HeldBack), "100 []")
		const note = "its steps were deleted to make room"
		harness.WantText(t, a.MustRun("dead", "show", "q", fmt.Sprint(seqs[0])), note)
		harness.WantText(t, a.MustRun("job", "q", fmt.Sprint(seqs[40])), note)
		harness.Equal(t, "the steps of the newest job", len(a.JobBySeq(seqs[99]).Steps), 1)

		a.Reload("dead_letter_bytes: 1MiB", "dead_letter_bytes: 16MiB", "")
		harness.Eventually(t, "no job waits", harness.Timeout, func() bool { return a.Queue("q").Dead == 100 })
		a.MustRun("dead", "purge", "q", "--yes")
		harness.Eventually(t, "the notes go with their letters", 5*time.Minute, func() bool {
			time.Sleep(time.Second)
			return q.holding("busy", api.StoreSteps).Used.Count == 0
		})
	})
}
