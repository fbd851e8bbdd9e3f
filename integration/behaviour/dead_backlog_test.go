//go:build long

package behaviour

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startSmallDeadLetters starts a queue whose dead letters hold far less than its jobs.
func startSmallDeadLetters(t *testing.T) *sharedQueue {
	return startShared(t, harness.StartNATS(t).URL, 2, `
queues:
  - name: q
    fair_share: {storage: true}
    history: 1h
    steps: true
    dead_letters: {overflow: ring}
    limits: {max_bytes: 8MiB}
    storage: {dead_letter_bytes: 1MiB, step_bytes: 2MiB}
capsules: [{name: q, queues: [q], concurrency: 100}]
`)
}

func TestOnePurgeTakesTheFailedJobsThatWaitForRoom(t *testing.T) {
	for name, filters := range map[string][]string{"all": nil, "a tenant": {"--key", "busy"}, "a reason": {"--reason", "rejected"}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := startSmallDeadLetters(t)
			failed := len(q.failUntilRefused(15_000, oneTenant))
			a := q.agent()
			harness.Eventually(t, "the advice names the dead letters", harness.Timeout, func() bool {
				return a.HasWarning("tenant busy holds its share of the storage for jobs", "fairlead dead purge q --key 'busy'")
			})
			harness.Equal(t, "the advice is to add workers", a.HasWarning("Add workers"), false)
			a.Publish("q", "still to do", api.HeaderKey, "quiet")

			totals := a.MustRun(append([]string{"dead", "purge", "q", "--yes"}, filters...)...)
			harness.Equal(t, "the totals", totals, fmt.Sprintf("{\"purged\":%d}\n", failed))
			status := a.Queue("q")
			harness.Equal(t, "dead letters, and failed jobs that wait", fmt.Sprint(status.Dead, status.FailedWaiting), "0 0")
			harness.Equal(t, "the other job", *a.RunNext(api.Settlement{Result: api.Ack}).Data, "still to do")
		})
	}
}

func TestAPurgeInPagesSparesJobsThatFailMeanwhile(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSmallDeadLetters(t)
		failed, a := len(q.failUntilRefused(15_000, oneTenant)), q.agent()
		purged, later := 0, 0
		for page := (api.DeadPurged{}); later == 0 || page.Next != ""; later++ {
			after := page.Next
			page = api.DeadPurged{}
			if err := a.AdminCall("POST", "/v1/queues/q/dead/purge?max=50&after="+after, "", &page); err != nil {
				t.Fatal(err)
			}
			purged += int(page.Purged)
			time.Sleep(time.Second)
			a.Publish("q", "x", api.HeaderKey, "quiet")
			a.RunNext(api.Settlement{Result: api.Reject})
		}
		harness.Equal(t, "purged jobs, and dead letters", fmt.Sprint(purged, a.Queue("q").Dead), fmt.Sprint(failed, later))
	})
}

func TestAPurgeUntilATimeTakesOnlyDeadLetters(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSmallDeadLetters(t)
		q.failUntilRefused(15_000, oneTenant)
		a := q.agent()
		letters := a.Queue("q").Dead
		harness.Equal(t, "the totals", a.MustRun("dead", "purge", "q", "--yes", "--until", time.Now().Format(time.RFC3339Nano)), fmt.Sprintf("{\"purged\":%d}\n", letters))
	})
}

func TestARetrySkipsTheLettersThatHaveLostTheirSteps(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const jobs = 40
		q := startSmallDeadLetters(t)
		a := q.agent()
		var first uint64
		for i := range jobs {
			q.publishBusy(1, "order")
			job := a.App("q").Hold(1)[0]
			a.Step(job, "pay", string(harness.OutputOf(40_000)))
			a.SettleOne(job, api.Settlement{Result: api.Reject})
			if i == 0 {
				first = job.Seq
			}
			time.Sleep(200 * time.Millisecond)
		}
		// runAll ends the retried jobs, and counts those that still have their step and those that would pay again.
		runAll := func() (resumed, restarted int) {
			for jobs := a.App("q").Pull(1, 2*time.Second); len(jobs) > 0; jobs = a.App("q").Pull(1, 2*time.Second) {
				if len(a.JobBySeq(jobs[0].Seq).Steps) > 0 {
					resumed++
				} else {
					restarted++
				}
				a.SettleOne(jobs[0], api.Settlement{Result: api.Ack})
			}
			return resumed, restarted
		}

		totals, warnings, code := harness.Command(t, a, "dead", "retry", "q", "--all")
		resumed, restarted := runAll()
		skipped := jobs - resumed
		if resumed == 0 || skipped == 0 || restarted > 0 {
			t.Fatalf("of %d jobs, %d were resumed and %d paid again", jobs, resumed, restarted)
		}
		harness.Equal(t, "the totals and the exit code", fmt.Sprint(totals, code), fmt.Sprintf("{\"retried\":%d,\"failed\":%d}\n1", resumed, skipped))
		harness.Equal(t, "the letters that are named", strings.Count(warnings, "--restart"), skipped)
		harness.WantText(t, warnings, fmt.Sprintf("fairlead dead retry q %d --restart", first))

		_, err := a.AdminClient().RetryDead(t.Context(), "q", api.DeadRetry{Seqs: []uint64{first}})
		if refusal, ok := errors.AsType[*api.Error](err); !ok || refusal.Code != "steps_deleted" {
			t.Errorf("the retry of one letter: %v", err)
		}
		harness.Equal(t, "the restart", a.MustRun("dead", "retry", "q", "--all", "--restart"), fmt.Sprintf("{\"retried\":%d,\"failed\":0}\n", skipped))
		_, restarted = runAll()
		harness.Equal(t, "restarted jobs", restarted, skipped)
	})
}
