//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestJobIDsAreFreeAfterCancelAndPurge(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true, dedup_window: 10m")
		a := q.Member
		once := func(id string, headers ...string) {
			t.Helper()
			first, second := a.Submit(id, headers...), q.Leader.Submit(id, headers...)
			if first.Duplicate || !second.Duplicate || first.Seq != second.Seq {
				t.Fatalf("%s: %+v and then %+v, want a new job and its duplicate", id, first, second)
			}
		}
		once("x")
		for _, removal := range [][]string{{"cancel", "q", "--id", "x"}, {"purge", "q"}, {"cancel", "q", "--key", "acme"}, {"purge", "q", "--key", "acme"}} {
			a.MustRun(removal...)
			once("x")
		}
		a.Submit("x", api.HeaderReplace, "true")
		harness.Equal(t, "after a replacement", a.States("id=x"), "x:waiting")
		a.MustRun("cancel", "q", "--id", "x", "--key", "acme")
		q.Leader.Stop() // it writes a snapshot
		q.StartLeader()
		once("x")
		harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "x")
		harness.Equal(t, "a duplicate of a job that ran", a.Submit("x").Duplicate, true)

		a.MustRun("delayed", "cancel", "q", a.Submit("y", api.HeaderDelay, "1h").Delayed)
		once("y", api.HeaderDelay, "1h")
		a.MustRun("cancel", "q", "--id", "y")
		once("y", api.HeaderDelay, "1h")
		a.MustRun("cancel", "q", "--key", "acme")
		once("y", api.HeaderDelay, "1s")
		harness.Eventually(t, "it enters the queue", harness.Timeout, func() bool { return a.States("id=y") == "y:waiting" && a.Queue("q").Delayed == 0 })
		a.MustRun("purge", "q")
		once("y", api.HeaderDelay, "1s")
		harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "y")
		harness.Equal(t, "a duplicate of a delayed job that ran", a.Submit("y", api.HeaderDelay, "1h").Duplicate, true)

		batch := withIDs(harness.BatchJobs(200, "job", harness.BatchJob{}))
		a.Batch("q", batch...)
		a.MustRun("purge", "q")
		a.Batch("q", batch...)
		for i, d := range a.App("q").Hold(len(batch)) {
			harness.Equal(t, "the order of a batch that was published again", d.ID, batch[i].ID)
		}
	})
}

func TestJobIDsAreFreeAfterCancellingASuccessor(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true, dedup_window: 10m")
		a := q.Member
		for range 2 {
			harness.Equal(t, "a duplicate before its retry", a.Submit("retried").Duplicate, false)
			a.RunNext(api.Settlement{Result: api.Reject})
			a.AwaitDead("q", 1)
			a.MustRun("dead", "retry", "q", "--id", "retried")
			harness.Equal(t, "a duplicate of the copy", a.Submit("retried").Duplicate, true)
			a.MustRun("cancel", "q", "--id", "retried")

			harness.Equal(t, "a duplicate before its replacement", a.Submit("replaced").Duplicate, false)
			a.Submit("replaced", api.HeaderReplace, "true", api.HeaderDelay, "1h")
			harness.Equal(t, "a duplicate of the replacement", a.Submit("replaced").Duplicate, true)
			a.MustRun("cancel", "q", "--id", "replaced")
		}
		q.Leader.Stop() // it writes a snapshot
		q.StartLeader()
		for _, id := range []string{"retried", "replaced"} {
			harness.Equal(t, id+": a duplicate after the cancellation", a.Submit(id).Duplicate, false)
			harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, id)
			harness.Equal(t, id+": a duplicate of the job that ran", a.Submit(id).Duplicate, true)
		}
	})
}

func TestDeadRetrySkipsReplacedVersions(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		a, ack, reject := q.Member, api.Settlement{Result: api.Ack}, api.Settlement{Result: api.Reject}
		a.Submit("while-running", api.HeaderReplace, "true")
		running := a.App("q").Hold(1)[0]
		a.Submit("while-running", api.HeaderReplace, "true")
		a.SettleOne(running, reject)
		a.RunNext(ack)

		a.Submit("when-dead")
		a.RunNext(reject)
		marks, _ := countMessages(q, "fl.j.q", `"stale"`)
		a.Submit("when-dead", api.HeaderReplace, "true")
		a.RunNext(ack)
		if e := a.AdminCall("POST", "/v1/queues/q/dead/retry", `{"id":"when-dead"}`, nil); e == nil || e.Code != api.CodeReplaced {
			t.Errorf("retry of a replaced version: %v", e)
		}
		harness.Eventually(t, "the journal has the mark", harness.Timeout, func() bool { return marks.Load() > 0 })

		a.Submit("newest", api.HeaderReplace, "true")
		a.RunNext(reject)
		q.Leader.Stop() // its snapshot has no finished versions
		q.StartLeader()
		stdout, stderr, _ := harness.Command(t, a, "dead", "retry", "q", "--all")
		harness.Equal(t, "the summary", stdout, `{"retried":1,"failed":2}`+"\n")
		harness.Equal(t, "the reasons", strings.Count(stderr, "has replaced the failed job"), 2)
		harness.Equal(t, "the jobs", a.States(""), "newest:waiting while-running:dead when-dead:dead")

		newer := a.Submit("newest", api.HeaderReplace, "true")
		if left := a.ListJobs("state=waiting"); len(left) != 1 || left[0].Seq != newer.Seq {
			t.Errorf("a retried version was not replaced: %+v", left)
		}
	})
}

// A delayed version gets its sequence when it falls due. That does not make it newer than the jobs that were published during its delay.
func TestADelayedVersionSupersedesOnlyEarlierDeadLetters(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a, reject := harness.StartTracked(t, "fair_share: true").Member, api.Settlement{Result: api.Reject}
		earlier := a.Submit("report")
		a.RunNext(reject)
		a.Submit("report", api.HeaderReplace, "true", api.HeaderDelay, "5s")
		later := a.Submit("report", api.HeaderDedup, "none")
		a.RunNext(reject)
		a.AwaitDead("q", 2)
		harness.Eventually(t, "the version enters the queue", harness.Timeout, func() bool { return a.States("state=waiting") == "report:waiting" })

		retry := func(seq uint64) *api.Error {
			return a.AdminCall("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"seqs":[%d]}`, seq), new(api.DeadRetried))
		}
		if e := retry(earlier.Seq); e == nil || e.Code != api.CodeReplaced {
			t.Errorf("retry of the earlier job: %v", e)
		}
		harness.Equal(t, "retry of the later job", retry(later.Seq), nil)
		harness.Equal(t, "waiting jobs", a.Queue("q").Waiting, 2)
	})
}

func TestDeadLettersByIDPageAndFilter(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "retry: {max_attempts: 1}").Member
		a.Batch("q", withIDs(harness.BatchJobs(1050, "job", harness.BatchJob{Key: "acme"}))...)
		a.Batch("q", withIDs(harness.BatchJobs(10, "job", harness.BatchJob{Key: "a b"}))...)
		var ends []api.Settlement
		for _, d := range a.App("q").Hold(1060) {
			ends = append(ends, api.Settlement{Token: d.Token, Result: api.Nack})
			if strings.HasSuffix(d.ID, "7") {
				ends[len(ends)-1].Result = api.Reject
			}
		}
		a.Settle(ends...)
		harness.Eventually(t, "all are dead", harness.Timeout, func() bool { return a.Queue("q").Dead == 1060 })
		listed := func(q api.DeadQuery) int {
			seen := map[uint64]bool{}
			for more := true; more; more = q.After != "" {
				page, err := a.AdminClient().DeadPage(t.Context(), "q", q)
				if err != nil || len(page.Dead) == 0 {
					t.Fatalf("%+v: an empty page, or %v", q, err)
				}
				for _, d := range page.Dead {
					harness.Equal(t, "listed before", seen[d.Seq], false)
					seen[d.Seq] = true
				}
				q.After = page.Next
			}
			return len(seen)
		}
		harness.Equal(t, "all", listed(api.DeadQuery{Max: 530}), 1060)
		harness.Equal(t, "of a tenant", listed(api.DeadQuery{Key: new("a b"), Max: 5}), 10)
		harness.Equal(t, "of a reason", listed(api.DeadQuery{Reason: "rejected"}), 106)
		harness.Equal(t, "of an id", listed(api.DeadQuery{ID: "job3", Max: 1}), 2)
		if e := a.AdminCall("GET", "/v1/queues/q/dead?after=17", "", nil); e == nil || !strings.Contains(e.Message, "cursor") {
			t.Errorf("a malformed cursor: %v", e)
		}
		harness.Equal(t, "show", a.MustRun("dead", "show", "q", "--id", "job1049", "--data"), "job1049")
		if _, stderr, code := harness.Command(t, a, "dead", "show", "q", "--id", "job3"); code != 2 || !strings.Contains(stderr, "--key") {
			t.Errorf("an id of two tenants: %d, %s", code, stderr)
		}
		retries := func(n int, flags ...string) {
			harness.Equal(t, fmt.Sprint(flags), a.MustRun(append([]string{"dead", "retry", "q"}, flags...)...), fmt.Sprintf(`{"retried":%d,"failed":0}`+"\n", n))
		}
		retries(1, "--id", "job3", "--key", "a b")
		retries(105, "--all", "--key", "acme", "--reason", "rejected")
		harness.Equal(t, "left", a.Queue("q").Dead, 954)
	})
}

func TestCancelByIDReadsOneJob(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const jobs = 1000
		q := harness.StartTracked(t, "fair_share: true")
		a := q.Member
		var lines strings.Builder
		for i := range jobs {
			fmt.Fprintf(&lines, `{"data":"x","id":"now%d"}`+"\n"+`{"data":"x","id":"later%[1]d","delay":"1h"}`+"\n", i)
		}
		a.BatchText("q", []byte(lines.String()))
		harness.Equal(t, "the first lookup", a.States("id=later999"), "later999:delayed")
		reads, _ := countMessages(q, "$JS.API.STREAM.MSG.GET.*", "")
		consumers, _ := countMessages(q, "$JS.API.CONSUMER.CREATE.>", "")
		for _, id := range []string{"now990", "later990"} {
			says := a.MustRun("cancel", "q", "--id", id)
			if !strings.Contains(says, "1 waiting job") || !strings.Contains(says, "every tenant") {
				t.Errorf("cancel says %q", says)
			}
		}
		if reads.Load() > jobs/20 || consumers.Load() > 2 {
			t.Errorf("%d reads and %d consumers for two cancellations", reads.Load(), consumers.Load())
		}
	})
}
