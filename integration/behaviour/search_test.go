//go:build long

package behaviour

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// searchJobs returns the ids of all pages of a list, and the sum of their unsearched jobs.
func searchJobs(t *testing.T, a *harness.Agent, q api.JobQuery) string {
	t.Helper()
	var ids []string
	for unsearched := 0; ; {
		list, err := a.AdminClient().Jobs(t.Context(), "jobs", q)
		if err != nil {
			t.Fatal(err)
		}
		for i := range list.Jobs {
			ids = append(ids, list.Jobs[i].ID)
			harness.Equal(t, "the payload in a list", string(list.Jobs[i].Payload()), "")
		}
		if unsearched += list.Unsearched; list.Next == "" {
			return fmt.Sprint(ids, unsearched)
		}
		q.After = list.Next
	}
}

func TestASearchCoversEveryStateAndCountsWhatItCannotRead(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		const wanted, other = `{"name":"M\u00fcller"}`, `{"name":"Meier"}`
		publish := func(id, payload string, headers ...string) {
			a.Publish("jobs", payload, append(headers, api.HeaderID, id, api.HeaderKey, "acme")...)
		}
		for _, job := range [][2]string{{"large", harness.Padded(wanted, 3000)}, {"done", wanted}, {"large too", harness.Padded(other, 3000)}, {"other", other}} {
			publish(job[0], job[1])
			a.RunNext(api.Settlement{Result: api.Ack})
		}
		publish("zipped", harness.Padded(wanted, 2000), api.HeaderCompress, "true")
		a.RunNext(api.Settlement{Result: api.Ack})
		for _, job := range [][2]string{{"dead", wanted}, {"dead too", other}} {
			publish(job[0], job[1])
			a.RunNext(api.Settlement{Result: api.Reject, Reason: "no such customer"})
		}
		publish("cancelled", wanted)
		harness.AdminQueueCall[api.Cancelled](a, http.StatusOK, http.MethodPost, "/cancel", `{"id":"cancelled"}`)
		publish("retrying", wanted)
		a.RunNext(api.Settlement{Result: api.Nack, Delay: "1h", Reason: "timeout"})
		publish("waiting", wanted)
		publish("waiting too", other)
		publish("delayed", wanted, api.HeaderDelay, "1h")
		a.AwaitDead("jobs", 2)

		for _, size := range []int{1, 2, 100} {
			harness.Equal(t, fmt.Sprint("pages of ", size), searchJobs(t, a, api.JobQuery{Contains: "MÜLLER", Max: size}), "[delayed retrying waiting dead zipped done] 3")
		}
		for want, q := range map[string]api.JobQuery{
			"[zipped done] 2":   {Contains: "müller", State: api.JobDone},
			"[done] 0":          {Contains: "müller", ID: "done"},
			"[] 1":              {Contains: "müller", ID: "large"},
			"[] 0":              {Contains: "müller", Key: new("globex")},
			"[dead] 0":          {Contains: "müller", Error: "customer"},
			"[retrying] 0":      {Error: "timeout"},
			"[dead dead too] 0": {Reason: "rejected"},
		} {
			harness.Equal(t, fmt.Sprintf("%+v", q), searchJobs(t, a, q), want)
		}
		harness.AdminQueueCall[api.Erased](a, http.StatusOK, http.MethodPost, "/keys/acme/erase", "")
		harness.Equal(t, "after an erasure", searchJobs(t, a, api.JobQuery{Contains: "müller"}), "[] 0")
	})
}

func TestDeadLettersAreChangedByTheirContentAndTheTextIsNotLogged(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, keptPayloads)
		a := p.At(p.Leader())
		for _, payload := range []string{"for Zorro", "for Yvonne", "ZORRO again", "for Xaver"} {
			a.Publish("jobs", harness.Padded(payload, 2000), api.HeaderCompress, "true")
			a.RunNext(api.Settlement{Result: api.Reject})
		}
		a.AwaitDead("jobs", 4)
		for _, body := range []string{`{"contains":""}`, `{"contains":null}`, `{"contains":" "}`, `{"contains":["Zorro"]}`} {
			for _, path := range []string{"/dead/purge", "/dead/search", "/jobs/search", "/rerun/plan"} {
				harness.WantText(t, fmt.Sprint(a.AdminCall(http.MethodPost, "/v1/queues/jobs"+path, body, nil)), `"contains" filter is empty`)
			}
		}
		harness.WantText(t, fmt.Sprint(a.AdminCall(http.MethodPost, "/v1/queues/jobs/dead/purge?contains=Zorro", "", nil)), "must not be in the address")
		first := harness.AdminQueueCall[api.DeadList](a, http.StatusOK, http.MethodPost, "/dead/search?max=1", `{"contains":"zorro"}`)
		second := harness.AdminQueueCall[api.DeadList](a, http.StatusOK, http.MethodPost, "/dead/search?after="+first.Next, `{"contains":"zorro"}`)
		summary := harness.AdminQueueCall[api.DeadSummary](a, http.StatusOK, http.MethodPost, "/dead/summary", `{"contains":"zorro"}`)
		retried := harness.AdminQueueCall[api.DeadRetried](a, http.StatusOK, http.MethodPost, "/dead/retry", `{"all":true,"Contains":"zorro"}`)
		purged := harness.AdminQueueCall[api.DeadPurged](a, http.StatusOK, http.MethodPost, "/dead/purge", `{"contains":"yvonne"}`)
		harness.Equal(t, "listed, counted, retried, purged and left",
			fmt.Sprint(len(first.Dead), len(second.Dead), summary.Matched, retried.Retried, purged.Purged, len(a.Dead("jobs"))), "1 1 2 2 1 1")
		log := strings.ToLower(a.Stderr.String())
		if strings.Contains(log, "zorro") || strings.Contains(log, "yvonne") || strings.Count(log, "(hidden)") != 2 {
			t.Errorf("the log:\n%s", log)
		}
	})
}

func TestTheSlowestJobsComeFromTheWholeSelection(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		run := func(id string, took time.Duration, result api.Settlement) {
			a.Publish("jobs", id, api.HeaderID, id, api.HeaderKind, id[:4])
			d := a.App("q").Hold(1)[0]
			time.Sleep(took)
			a.SettleOne(d, result)
		}
		run("mail-9", 9*time.Second, api.Settlement{Result: api.Ack})
		run("dead-7", 7*time.Second, api.Settlement{Result: api.Reject})
		a.Batch("jobs", harness.BatchJobs(2500, "quick", harness.BatchJob{})...)
		app := a.App("q")
		app.Take(2500, 500)
		app.Flush()
		run("mail-8", 8*time.Second, api.Settlement{Result: api.Ack})
		run("mail-1", time.Second, api.Settlement{Result: api.Ack})
		harness.Equal(t, "the slowest", searchJobs(t, a, api.JobQuery{Slowest: 3}), "[mail-9 mail-8 dead-7] 0")
		harness.Equal(t, "of a kind", searchJobs(t, a, api.JobQuery{Slowest: 5, Kind: "mail"}), "[mail-9 mail-8 mail-1] 0")
		harness.Equal(t, "of a period", searchJobs(t, a, api.JobQuery{Slowest: 1, Since: time.Now().Add(-5 * time.Second)}), "[mail-8] 0")
		harness.Equal(t, "of a search", searchJobs(t, a, api.JobQuery{Slowest: 1, Contains: "-7"}), "[dead-7] 0")
	})
}

// planRerun returns a plan, and its jobs as text: the ids to copy, and each skipped id with its reason.
func planRerun(t *testing.T, a *harness.Agent, q api.JobQuery, resume string) (*api.RerunPlan, string) {
	t.Helper()
	plan, err := a.AdminClient().PlanRerun(t.Context(), "jobs", q, resume)
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, seq := range plan.Seqs {
		words = append(words, jobWithPayload(a, seq).Kind)
	}
	for _, s := range plan.Skipped {
		words = append(words, jobWithPayload(a, s.Seq).Kind+":"+string(s.Reason))
	}
	return plan, strings.Join(words, " ")
}

func TestAPlanHasEachPieceOfWorkOnce(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		task := func(name, fields, body string) {
			envelope := fmt.Sprintf(`{"body":%q,"headers":{"task":"t","id":%q%s},"properties":{"delivery_info":{}}}`, base64.StdEncoding.EncodeToString([]byte(body)), name, fields)
			publishAndAck(a, envelope, api.HeaderKind, name[:min(len(name), 8)], api.HeaderID, name, api.HeaderDedup, "none")
		}
		chain := func(next string) string { return `[[],{},{"chain":[{"options":{"task_id":"` + next + `"}}]}]` }
		const plain, pickled = `[[],{},{}]`, "abcdef01-0000-4000-8000-000000000000"
		first := publishAndAck(a, "x", api.HeaderKind, "a")
		publishAndAck(a, "x", api.HeaderKind, "b")
		publishAndAck(a, strings.Repeat("x", 3000), api.HeaderKind, "large")
		for range 2 { // a copy of a copy
			rerun(t, a, client.JobRef{Seq: first})
			first = a.RunNext(api.Settlement{Result: api.Ack}).Seq
		}
		task("head", "", chain("tail"))
		task("tail", "", plain)
		task("expired", `,"expires":"1999-01-01T00:00:00Z"`, chain("orphan"))
		task("orphan", "", plain)
		task("tried", "", plain)
		task("tried", `,"retries":1`, plain)
		task("pickle", "", "\x80\x04"+pickled)
		task(pickled, "", "\x80\x04")
		_, got := planRerun(t, a, api.JobQuery{}, "")
		harness.Equal(t, "the plan", got, "a b head orphan tried pickle a:same_job large:refused a:same_job tail:in_chain expired:refused tried:same_job abcdef01:in_chain")
		_, got = planRerun(t, a, api.JobQuery{Kind: "tail"}, "")
		harness.Equal(t, "without the head of the chain", got, "tail")
	})
}

func TestAResumedRerunMakesNoSecondCopyAfterTheDedupWindow(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		for _, kind := range []string{"done", "dead", "retrying", "waiting", "left"} {
			publishAndAck(a, kind, api.HeaderKind, kind)
		}
		plan, _ := planRerun(t, a, api.JobQuery{}, "")
		time.Sleep(time.Second)
		for _, duplicate := range []bool{false, true} {
			made, err := a.AdminClient().RerunBatch(t.Context(), "jobs", api.RerunBatch{Seqs: plan.Seqs[:4], Token: "run"})
			if err != nil || len(made.Jobs) != 4 || made.Jobs[3].Duplicate != duplicate {
				t.Fatalf("%+v, %v", made, err)
			}
		}
		for i, s := range []api.Settlement{{Result: api.Ack}, {Result: api.Reject}, {Result: api.Nack, Delay: "2h"}} {
			d := a.RunNext(s)
			harness.Equal(t, "the next copy", fmt.Sprint(d.Kind, d.Headers), jobWithPayload(a, plan.Seqs[i]).Kind+"map[]")
		}
		time.Sleep(5 * time.Minute) // longer than the dedup window
		_, got := planRerun(t, a, api.JobQuery{Until: plan.Until}, "run")
		harness.Equal(t, "the resumed plan", got, "left done:copied dead:copied retrying:copied waiting:copied")
		_, got = planRerun(t, a, api.JobQuery{Until: plan.Until}, "another")
		harness.Equal(t, "the plan of another run", got, "done dead retrying waiting left")

		body := fmt.Sprintf(`{"seq":%d,"token":"run","resume":true}`, plan.Seqs[3])
		again := harness.AdminQueueCall[api.Rerun](a, http.StatusCreated, http.MethodPost, "/rerun", body)
		harness.Equal(t, "a single rerun", fmt.Sprint(again.Duplicate, again.Seq), fmt.Sprint(true, a.RunNext(api.Settlement{Result: api.Ack}).Seq))
		a.App("q").WantEmpty()
	})
}

func TestATokenTellsItsRepeatFromAnotherJobThatHoldsTheID(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, keptPayloads)
		a := p.At(p.Leader())
		seq := publishAndAck(a, "", api.HeaderID, "sync", api.HeaderDedup, "unfinished")
		send := func(token string) string {
			made, err := a.AdminClient().RerunBatch(t.Context(), "jobs", api.RerunBatch{Seqs: []uint64{seq}, Token: token})
			if err != nil {
				t.Fatal(err)
			}
			if len(made.Failed) > 0 {
				return string(made.Failed[0].Error.Code)
			}
			return fmt.Sprint(made.Jobs[0].Duplicate)
		}
		harness.Equal(t, "the first, its repeat and another", send("a")+" "+send("a")+" "+send("b"), "false true not_rerunnable")
	})
}

// Jobs that end one by one have a batch of the history each, and a search streams those.
func TestASearchInManyBatchesMissesAndRepeatsNothing(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, strings.Replace(keptPayloads, "2KiB", "20KiB", 1))
		a := p.At(p.Leader())
		for i := range 150 { // more than one request fetches
			payload := harness.Padded(fmt.Sprint("order ", i%60, "."), 10_000)
			if i%50 == 1 {
				payload = harness.Padded(payload, 30_000)
			}
			publishAndAck(a, payload, api.HeaderID, fmt.Sprint(i))
		}
		for _, size := range []int{1, 100} {
			harness.Equal(t, fmt.Sprint("pages of ", size), searchJobs(t, a, api.JobQuery{Contains: "order 0.", Max: size}), "[120 60 0] 3")
		}
	})
}
