package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestAKindStaysWithItsJob(t *testing.T) {
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true")
		a := q.member
		a.submit("task", api.HeaderKind, "mail.send", api.HeaderDedup, "none")
		results := a.batchText("q", []byte(`{"data":"retry","key":"acme","id":"task","dedup":"none","kind":" Reports::Día "}
{"data":"later","key":"acme","id":"task","dedup":"NONE","kind":"later","delay":"1h"}
{"data":"x","kind":"`+strings.Repeat("k", 129)+`"}
{"data":"x","id":"a","dedup":"always"}
{"data":"x","dedup":"unfinished"}`))
		equal(t, "retries with the task's id are stored", results[0].Seq > 0 && results[1].Delayed != "" && !results[0].Duplicate && !results[1].Duplicate, true)
		for i, says := range []string{"the limit is 128", `is not valid: use "window", "unfinished" or "none"`, "needs an id"} {
			wantText(t, results[i+2].Error.Message, says)
		}
		var peeked api.PeekList
		a.get("/v1/queues/q/peek", &peeked)
		equal(t, "peek", peeked.Messages[0].Kind, "mail.send")
		var delayed api.DelayedList
		a.operate("GET", "/v1/queues/q/delayed", "", &delayed)
		equal(t, "the delayed list", delayed.Delayed[0].Kind, "later")

		equal(t, "a pull", a.runNext(api.Settlement{Result: api.Reject}).Kind, "mail.send")
		equal(t, "a pull of a batch's line", a.runNext(api.Settlement{Result: api.Reject}).Kind, "Reports::Día")
		var dead api.DeadList
		eventually(t, "both are dead", patience, func() bool { return a.operate("GET", "/v1/queues/q/dead", "", &dead) == nil && len(dead.Dead) == 2 })
		a.operate("GET", "/v1/queues/q/dead?kind=mail.send", "", &dead)
		equal(t, "dead letters of one kind", fmt.Sprint(len(dead.Dead), dead.Dead[0].Kind), "1mail.send")
		var retried api.DeadRetried
		a.operate("POST", "/v1/queues/q/dead/retry", `{"all":true,"kind":"Reports::Día"}`, &retried)
		equal(t, "retried", retried.Retried, 1)
		answer, text, err := a.call(a.http, http.MethodPost, "/v1/capsules/q/next?wait=20s", nil)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "next, after the retry", answer.Header.Get(api.HeaderKind)+" "+string(text), "Reports::Día retry")
	})
}

func TestLookupsHavePayloadsWhileThereAreAny(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "history: 1h, compress: {min_bytes: 100}").member
		long := strings.Repeat("packed ", 100)
		publish := func(payload string, headers ...string) uint64 {
			return a.publish("q", payload, append(headers, api.HeaderID, "task", api.HeaderDedup, "none", api.HeaderPrefix+"A", "b", "Content-Type", "text/x")...).Seq
		}
		for payload, s := range map[string]api.Settlement{"gone": {Result: api.Ack}, "\xff": {Result: api.Reject}, "again": {Result: api.Nack, Delay: "1h"}} {
			publish(payload)
			a.runNext(s)
		}
		running := publish("")
		a.app("q").hold(1)
		publish(long)
		publish("later", api.HeaderDelay, "1h", api.HeaderPriority, "0")

		want := map[api.JobState]string{api.JobDead: "\xff", api.JobRetrying: "again", api.JobRunning: "", api.JobWaiting: long, api.JobDelayed: "later"}
		jobs := a.listJobs("id=task&payload=true")
		equal(t, "jobs", len(jobs), 6)
		for _, job := range jobs {
			payload, kept := want[job.State]
			equal(t, "payload when "+string(job.State), string(job.Payload()), payload)
			equal(t, "all else when "+string(job.State), job.Headers["a"] == "b" && job.ContentType == "text/x" && (job.Data != nil || job.DataBase64 != nil), kept)
		}
		var one api.Job
		a.get(fmt.Sprintf("%s/%d?payload=true&wait=1ms", jobsPath, running), &one)
		equal(t, "by its sequence", one.ContentType, "text/x")
		equal(t, "without the parameter", a.jobBySeq(running).Data, nil)
	})
}

func TestAppsPurgeWhereTheyMayCancel(t *testing.T) {
	slow(t)
	t.Parallel()
	purge := func(a *agent, queue string) (*http.Response, []byte) {
		a.batch(queue, notes(3, "n", note{})...)
		answer, text, err := a.call(a.http, http.MethodPost, "/v1/queues/"+queue+"/jobs/purge", nil)
		if err != nil {
			t.Fatal(err)
		}
		return answer, text
	}
	a := startAgent(t, settings{yaml: "queues: [{name: q}]"})
	wantText(t, a.refusal(purge(a, "q")).Message, "app_cancel: true")
	equal(t, "waiting after a refusal", a.queue("q").Waiting, 3)

	dev := startDev(t, "--no-dashboard")
	var purged api.Purged
	if _, text := purge(dev, "q"); json.Unmarshal(text, &purged) != nil || purged.Removed != 3 {
		t.Errorf("a purge at a dev agent: %s", text)
	}
	equal(t, "jobs in the dev agent's history", len(dev.listJobs("state=purged")), 3)
}

func TestCommandsShowAndFilterKinds(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{yaml: "queues: [{name: q}, {name: r}]"})
	for _, job := range [][]string{{"acme", "mail"}, {"acme", "report"}, {"a.*", "mail"}, {"", "report"}} {
		wantText(t, a.must("publish", "q", "--key", job[0], "--kind", job[1], "--id", "task", "--dedup", "none", "x"), `"duplicate":false`)
	}
	a.must("publish", "q", "--kind", "later", "--delay", "1h", "x")
	wantText(t, a.must("peek", "q"), "KIND", "report")
	wantText(t, a.must("delayed", "list", "q"), "KIND", "later")
	if listed := a.must("jobs", "q", "--kind", "mail"); strings.Count(listed, "mail") != 2 || strings.Contains(listed, "report") {
		t.Errorf("jobs of one kind:\n%s", listed)
	}
	wantText(t, a.must("job", "q", "--id", "task", "--key", ""), "kind        report")
	for range 4 {
		a.runNext(api.Settlement{Result: api.Reject})
	}
	rows := func(args ...string) int {
		return strings.Count(a.must(append([]string{"dead", "list", "q"}, args...)...), "rejected")
	}
	eventually(t, "all are dead", patience, func() bool { return rows() == 4 })
	equal(t, "dead letters of one kind", rows("--kind", "mail"), 2)
	wantText(t, a.must("dead", "show", "q", "--id", "task", "--key", "a.*"), "kind          mail")

	wantText(t, a.must("dead", "purge", "q", "--key", "a.*"), `"purged":1`)
	wantText(t, a.must("dead", "purge", "q", "--key", ""), `"purged":1`)
	equal(t, "the other tenant's dead letters", rows("--key", "acme"), 2)
	equal(t, "dead jobs of the id", len(a.listJobs("id=task&state=dead")), 2)
	wantText(t, a.must("dead", "retry", "q", "--kind", "report"), `"retried":1`)
	wantText(t, a.must("work", "queues:q,r", "--exit-when-empty", "--", "sh", "-c", "echo kind=$FAIRLEAD_KIND"), "kind=report")
}
