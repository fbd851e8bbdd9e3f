package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestJobIDsAreFreeAfterCancelAndPurge(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true, dedup_window: 10m")
		a := q.member
		once := func(id string, headers ...string) {
			t.Helper()
			first, second := a.submit(id, headers...), q.leader.submit(id, headers...)
			if first.Duplicate || !second.Duplicate || first.Seq != second.Seq {
				t.Fatalf("%s: %+v and then %+v, want a new job and its duplicate", id, first, second)
			}
		}
		once("x")
		for _, removal := range [][]string{{"cancel", "q", "--id", "x"}, {"purge", "q"}, {"cancel", "q", "--key", "acme"}, {"purge", "q", "--key", "acme"}} {
			a.must(removal...)
			once("x")
		}
		a.submit("x", api.HeaderReplace, "true")
		equal(t, "after a replacement", a.states("id=x"), "x:waiting")
		a.must("cancel", "q", "--id", "x", "--key", "acme")
		q.leader.stop() // it writes a snapshot
		q.startLeader()
		once("x")
		equal(t, "what runs", a.runNext(api.Settlement{Result: api.Ack}).ID, "x")
		equal(t, "a duplicate of a job that ran", a.submit("x").Duplicate, true)

		a.must("delayed", "cancel", "q", a.submit("y", api.HeaderDelay, "1h").Delayed)
		once("y", api.HeaderDelay, "1h")
		a.must("cancel", "q", "--id", "y")
		once("y", api.HeaderDelay, "1h")
		a.must("cancel", "q", "--key", "acme")
		once("y", api.HeaderDelay, "1s")
		eventually(t, "it enters the queue", patience, func() bool { return a.states("id=y") == "y:waiting" && a.queue("q").Delayed == 0 })
		a.must("purge", "q")
		once("y", api.HeaderDelay, "1s")
		equal(t, "what runs", a.runNext(api.Settlement{Result: api.Ack}).ID, "y")
		equal(t, "a duplicate of a delayed job that ran", a.submit("y", api.HeaderDelay, "1h").Duplicate, true)

		batch := withIDs(notes(200, "job", note{}))
		a.batch("q", batch...)
		a.must("purge", "q")
		a.batch("q", batch...)
		for i, d := range a.app("q").hold(len(batch)) {
			equal(t, "the order of a batch that was published again", d.ID, batch[i].ID)
		}
	})
}

func TestJobIDsAreFreeAfterCancellingASuccessor(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true, dedup_window: 10m")
		a := q.member
		for range 2 {
			equal(t, "a duplicate before its retry", a.submit("retried").Duplicate, false)
			a.runNext(api.Settlement{Result: api.Reject})
			a.awaitDead("q", 1)
			a.must("dead", "retry", "q", "--id", "retried")
			equal(t, "a duplicate of the copy", a.submit("retried").Duplicate, true)
			a.must("cancel", "q", "--id", "retried")

			equal(t, "a duplicate before its replacement", a.submit("replaced").Duplicate, false)
			a.submit("replaced", api.HeaderReplace, "true", api.HeaderDelay, "1h")
			equal(t, "a duplicate of the replacement", a.submit("replaced").Duplicate, true)
			a.must("cancel", "q", "--id", "replaced")
		}
		q.leader.stop() // it writes a snapshot
		q.startLeader()
		for _, id := range []string{"retried", "replaced"} {
			equal(t, id+": a duplicate after the cancellation", a.submit(id).Duplicate, false)
			equal(t, "what runs", a.runNext(api.Settlement{Result: api.Ack}).ID, id)
			equal(t, id+": a duplicate of the job that ran", a.submit(id).Duplicate, true)
		}
	})
}

func TestDeadRetrySkipsReplacedVersions(t *testing.T) {
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true")
		a, ack, reject := q.member, api.Settlement{Result: api.Ack}, api.Settlement{Result: api.Reject}
		a.submit("while-running", api.HeaderReplace, "true")
		running := a.app("q").hold(1)[0]
		a.submit("while-running", api.HeaderReplace, "true")
		a.say(running, reject)
		a.runNext(ack)

		a.submit("when-dead")
		a.runNext(reject)
		marks, _ := q.overhear("fl.j.q", `"stale"`)
		a.submit("when-dead", api.HeaderReplace, "true")
		a.runNext(ack)
		if e := a.operate("POST", "/v1/queues/q/dead/retry", `{"id":"when-dead"}`, nil); e == nil || e.Code != api.CodeReplaced {
			t.Errorf("retry of a replaced version: %v", e)
		}
		eventually(t, "the journal has the mark", patience, func() bool { return marks.Load() > 0 })

		a.submit("newest", api.HeaderReplace, "true")
		a.runNext(reject)
		q.leader.stop() // its snapshot has no finished versions
		q.startLeader()
		stdout, stderr, _ := command(t, a, "dead", "retry", "q", "--all")
		equal(t, "the summary", stdout, `{"retried":1,"failed":2}`+"\n")
		equal(t, "the reasons", strings.Count(stderr, "has replaced the failed job"), 2)
		equal(t, "the jobs", a.states(""), "newest:waiting while-running:dead when-dead:dead")

		newer := a.submit("newest", api.HeaderReplace, "true")
		if left := a.listJobs("state=waiting"); len(left) != 1 || left[0].Seq != newer.Seq {
			t.Errorf("a retried version was not replaced: %+v", left)
		}
	})
}

// A delayed version gets its sequence when it falls due. That does not make it newer than the jobs that were published during its delay.
func TestADelayedVersionSupersedesOnlyEarlierDeadLetters(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, reject := startTracked(t, "fair_share: true").member, api.Settlement{Result: api.Reject}
		earlier := a.submit("report")
		a.runNext(reject)
		a.submit("report", api.HeaderReplace, "true", api.HeaderDelay, "5s")
		later := a.submit("report", api.HeaderDedup, "none")
		a.runNext(reject)
		a.awaitDead("q", 2)
		eventually(t, "the version enters the queue", patience, func() bool { return a.states("state=waiting") == "report:waiting" })

		retry := func(seq uint64) *api.Error {
			return a.operate("POST", "/v1/queues/q/dead/retry", fmt.Sprintf(`{"seqs":[%d]}`, seq), new(api.DeadRetried))
		}
		if e := retry(earlier.Seq); e == nil || e.Code != api.CodeReplaced {
			t.Errorf("retry of the earlier job: %v", e)
		}
		equal(t, "retry of the later job", retry(later.Seq), nil)
		equal(t, "waiting jobs", a.queue("q").Waiting, 2)
	})
}

func TestDeadLettersByIDPageAndFilter(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "retry: {max_attempts: 1}").member
		a.batch("q", withIDs(notes(1050, "job", note{Key: "acme"}))...)
		a.batch("q", withIDs(notes(10, "job", note{Key: "a b"}))...)
		var ends []api.Settlement
		for _, d := range a.app("q").hold(1060) {
			ends = append(ends, api.Settlement{Token: d.Token, Result: api.Nack})
			if strings.HasSuffix(d.ID, "7") {
				ends[len(ends)-1].Result = api.Reject
			}
		}
		a.settle(ends...)
		eventually(t, "all are dead", patience, func() bool { return a.queue("q").Dead == 1060 })
		listed := func(q api.DeadQuery) int {
			seen := map[uint64]bool{}
			for more := true; more; more = q.After != "" {
				page, err := a.operator().DeadPage(t.Context(), "q", q)
				if err != nil || len(page.Dead) == 0 {
					t.Fatalf("%+v: an empty page, or %v", q, err)
				}
				for _, d := range page.Dead {
					equal(t, "listed before", seen[d.Seq], false)
					seen[d.Seq] = true
				}
				q.After = page.Next
			}
			return len(seen)
		}
		equal(t, "all", listed(api.DeadQuery{Max: 530}), 1060)
		equal(t, "of a tenant", listed(api.DeadQuery{Key: new("a b"), Max: 5}), 10)
		equal(t, "of a reason", listed(api.DeadQuery{Reason: "rejected"}), 106)
		equal(t, "of an id", listed(api.DeadQuery{ID: "job3", Max: 1}), 2)
		if e := a.operate("GET", "/v1/queues/q/dead?after=17", "", nil); e == nil || !strings.Contains(e.Message, "cursor") {
			t.Errorf("a malformed cursor: %v", e)
		}
		equal(t, "show", a.must("dead", "show", "q", "--id", "job1049", "--data"), "job1049")
		if _, stderr, code := command(t, a, "dead", "show", "q", "--id", "job3"); code != 2 || !strings.Contains(stderr, "--key") {
			t.Errorf("an id of two tenants: %d, %s", code, stderr)
		}
		retries := func(n int, flags ...string) {
			equal(t, fmt.Sprint(flags), a.must(append([]string{"dead", "retry", "q"}, flags...)...), fmt.Sprintf(`{"retried":%d,"failed":0}`+"\n", n))
		}
		retries(1, "--id", "job3", "--key", "a b")
		retries(105, "--all", "--key", "acme", "--reason", "rejected")
		equal(t, "left", a.queue("q").Dead, 954)
	})
}

func TestCancelByIDReadsOneJob(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		const jobs = 1000
		q := startTracked(t, "fair_share: true")
		a := q.member
		var lines strings.Builder
		for i := range jobs {
			fmt.Fprintf(&lines, `{"data":"x","id":"now%d"}`+"\n"+`{"data":"x","id":"later%[1]d","delay":"1h"}`+"\n", i)
		}
		a.batchText("q", []byte(lines.String()))
		equal(t, "the first lookup", a.states("id=later999"), "later999:delayed")
		reads, _ := q.overhear("$JS.API.STREAM.MSG.GET.*", "")
		consumers, _ := q.overhear("$JS.API.CONSUMER.CREATE.>", "")
		for _, id := range []string{"now990", "later990"} {
			says := a.must("cancel", "q", "--id", id)
			if !strings.Contains(says, "1 waiting job") || !strings.Contains(says, "every tenant") {
				t.Errorf("cancel says %q", says)
			}
		}
		if reads.Load() > jobs/20 || consumers.Load() > 2 {
			t.Errorf("%d reads and %d consumers for two cancellations", reads.Load(), consumers.Load())
		}
	})
}

func TestJobCallsUnderAReleasedLeader(t *testing.T) {
	slow(t)
	t.Parallel()
	q := &trackedQueue{t: t, server: startNATS(t), yaml: "queues: [{name: q}]\n"}
	q.leader = startAgent(t, settings{id: "old", nats: q.server.url, yaml: q.yaml, binary: releasedAgent(t, journalV1)})
	q.startMember()
	a := q.member
	a.submit("dead")
	a.runNext(api.Settlement{Result: api.Reject})
	a.awaitDead("q", 1)
	a.submit("x", api.HeaderDelay, "1h")
	a.submit("x")
	equal(t, "a duplicate", a.submit("x").Duplicate, true)
	a.refusesJobCall("GET", jobsPath+"?id=x", "", api.CodeBroker, "older version")
	equal(t, "cancel", a.must("cancel", "q", "--id", "x", "--key", "acme"), "cancelled 2 waiting jobs and 0 running\n")
	equal(t, "delayed jobs at the old agent", q.leader.queue("q").Delayed, 0)
	a.must("dead", "retry", "q", "--id", "dead")
	q.leader.stop()
	q.startLeader()
	equal(t, "after the upgrade", a.states(""), "dead:waiting")
}
