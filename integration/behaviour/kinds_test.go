//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAKindStaysWithItsJob(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		a := q.Member
		a.Submit("task", api.HeaderKind, "mail.send", api.HeaderDedup, "none")
		results := a.BatchText("q", []byte(`{"data":"retry","key":"acme","id":"task","dedup":"none","kind":" Reports::Día "}
{"data":"later","key":"acme","id":"task","dedup":"NONE","kind":"later","delay":"1h"}
{"data":"x","kind":"`+strings.Repeat("k", 129)+`"}
{"data":"x","id":"a","dedup":"always"}
{"data":"x","dedup":"unfinished"}`))
		harness.Equal(t, "retries with the task's id are stored", results[0].Seq > 0 && results[1].Delayed != "" && !results[0].Duplicate && !results[1].Duplicate, true)
		for i, says := range []string{"the limit is 128", `is not valid: use "window", "unfinished" or "none"`, "needs an id"} {
			harness.WantText(t, results[i+2].Error.Message, says)
		}
		var peeked api.PeekList
		a.Get("/v1/queues/q/peek", &peeked)
		harness.Equal(t, "peek", peeked.Messages[0].Kind, "mail.send")
		var delayed api.DelayedList
		a.AdminCall("GET", "/v1/queues/q/delayed", "", &delayed)
		harness.Equal(t, "the delayed list", delayed.Delayed[0].Kind, "later")

		harness.Equal(t, "a pull", a.RunNext(api.Settlement{Result: api.Reject}).Kind, "mail.send")
		harness.Equal(t, "a pull of a batch's line", a.RunNext(api.Settlement{Result: api.Reject}).Kind, "Reports::Día")
		var dead api.DeadList
		harness.Eventually(t, "both are dead", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q/dead", "", &dead) == nil && len(dead.Dead) == 2 })
		a.AdminCall("GET", "/v1/queues/q/dead?kind=mail.send", "", &dead)
		harness.Equal(t, "dead letters of one kind", fmt.Sprint(len(dead.Dead), dead.Dead[0].Kind), "1mail.send")
		var retried api.DeadRetried
		a.AdminCall("POST", "/v1/queues/q/dead/retry", `{"all":true,"kind":"Reports::Día"}`, &retried)
		harness.Equal(t, "retried", retried.Retried, 1)
		answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/capsules/q/next?wait=20s", nil)
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "next, after the retry", answer.Header.Get(api.HeaderKind)+" "+string(text), "Reports::Día retry")
	})
}

func TestLookupsHavePayloadsWhileThereAreAny(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "history: 1h, compress: {min_bytes: 100}").Member
		long := strings.Repeat("packed ", 100)
		publish := func(payload string, headers ...string) uint64 {
			return a.Publish("q", payload, append(headers, api.HeaderID, "task", api.HeaderDedup, "none", api.HeaderPrefix+"A", "b", "Content-Type", "text/x")...).Seq
		}
		for payload, s := range map[string]api.Settlement{"gone": {Result: api.Ack}, "\xff": {Result: api.Reject}, "again": {Result: api.Nack, Delay: "1h"}} {
			publish(payload)
			a.RunNext(s)
		}
		running := publish("")
		a.App("q").Hold(1)
		publish(long)
		publish("later", api.HeaderDelay, "1h", api.HeaderPriority, "0")

		want := map[api.JobState]string{api.JobDead: "\xff", api.JobRetrying: "again", api.JobRunning: "", api.JobWaiting: long, api.JobDelayed: "later"}
		jobs := a.ListJobs("id=task&payload=true")
		harness.Equal(t, "jobs", len(jobs), 6)
		for _, job := range jobs {
			payload, kept := want[job.State]
			harness.Equal(t, "payload when "+string(job.State), string(job.Payload()), payload)
			harness.Equal(t, "all else when "+string(job.State), job.Headers["a"] == "b" && job.ContentType == "text/x" && (job.Data != nil || job.DataBase64 != nil), kept)
		}
		var one api.Job
		a.Get(fmt.Sprintf("%s/%d?payload=true&wait=1ms", harness.JobsPath, running), &one)
		harness.Equal(t, "by its sequence", one.ContentType, "text/x")
		harness.Equal(t, "without the parameter", a.JobBySeq(running).Data, nil)
	})
}

func TestAppsPurgeWhereTheyMayCancel(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	purge := func(a *harness.Agent, queue string) (*http.Response, []byte) {
		a.Batch(queue, harness.BatchJobs(3, "n", harness.BatchJob{})...)
		answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/queues/"+queue+"/jobs/purge", nil)
		if err != nil {
			t.Fatal(err)
		}
		return answer, text
	}
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}]"})
	harness.WantText(t, a.DecodeError(purge(a, "q")).Message, "app_cancel: true")
	harness.Equal(t, "waiting after a refusal", a.Queue("q").Waiting, 3)

	dev := harness.StartDev(t, "--no-dashboard")
	var purged api.Purged
	if _, text := purge(dev, "q"); json.Unmarshal(text, &purged) != nil || purged.Removed != 3 {
		t.Errorf("a purge at a dev agent: %s", text)
	}
	harness.Equal(t, "jobs in the dev agent's history", len(dev.ListJobs("state=purged")), 3)
}

func TestCommandsShowAndFilterKinds(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: q}, {name: r}]"})
	for _, job := range [][]string{{"acme", "mail"}, {"acme", "report"}, {"a.*", "mail"}, {"", "report"}} {
		harness.WantText(t, a.MustRun("publish", "q", "--key", job[0], "--kind", job[1], "--id", "task", "--dedup", "none", "x"), `"duplicate":false`)
	}
	a.MustRun("publish", "q", "--kind", "later", "--delay", "1h", "x")
	harness.WantText(t, a.MustRun("peek", "q"), "KIND", "report")
	harness.WantText(t, a.MustRun("delayed", "list", "q"), "KIND", "later")
	if listed := a.MustRun("jobs", "q", "--kind", "mail"); strings.Count(listed, "mail") != 2 || strings.Contains(listed, "report") {
		t.Errorf("jobs of one kind:\n%s", listed)
	}
	harness.WantText(t, a.MustRun("job", "q", "--id", "task", "--key", ""), "kind        report")
	for range 4 {
		a.RunNext(api.Settlement{Result: api.Reject})
	}
	rows := func(args ...string) int {
		return strings.Count(a.MustRun(append([]string{"dead", "list", "q"}, args...)...), "rejected")
	}
	harness.Eventually(t, "all are dead", harness.Timeout, func() bool { return rows() == 4 })
	harness.Equal(t, "dead letters of one kind", rows("--kind", "mail"), 2)
	harness.WantText(t, a.MustRun("dead", "show", "q", "--id", "task", "--key", "a.*"), "kind          mail")

	harness.WantText(t, a.MustRun("dead", "purge", "q", "--key", "a.*"), `"purged":1`)
	harness.WantText(t, a.MustRun("dead", "purge", "q", "--key", ""), `"purged":1`)
	harness.Equal(t, "the other tenant's dead letters", rows("--key", "acme"), 2)
	harness.Equal(t, "dead jobs of the id", len(a.ListJobs("id=task&state=dead")), 2)
	harness.WantText(t, a.MustRun("dead", "retry", "q", "--kind", "report"), `"retried":1`)
	harness.WantText(t, a.MustRun("work", "queues:q,r", "--exit-when-empty", "--", "sh", "-c", "echo kind=$FAIRLEAD_KIND"), "kind=report")
}
