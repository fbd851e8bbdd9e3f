//go:build long

package behaviour

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestJobsAreFoundInEveryStateWithoutHistory(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true, concurrency_per_key: 1")
		a := q.Member
		for _, id := range []string{"done", "dead", "retry", "run", "first", "second"} {
			a.Submit(id)
		}
		done := a.RunNext(api.Settlement{Result: api.Ack, Output: "1"})
		dead := a.RunNext(api.Settlement{Result: api.Reject, Reason: "no such order"})
		retry := a.RunNext(api.Settlement{Result: api.Nack, Delay: "1h", Reason: "boom"})
		run := a.RunNext(api.Settlement{Result: api.Extend, Progress: `{"pct":40}`})
		a.Submit("later", api.HeaderDelay, "1h")
		q.Server.Publisher()("fl.q.q.d.globex", "plain", "fairlead-id", "second")
		harness.Eventually(t, "the progress shows", harness.Timeout, func() bool { return string(a.JobBySeq(run.Seq).Progress) == `{"pct":40}` })
		harness.Equal(t, "the agent of the attempt", a.JobBySeq(run.Seq).Attempts[0].Agent, "member")

		check := func(a *harness.Agent) {
			t.Helper()
			harness.Equal(t, "all of acme", a.States("key=acme&max=2"), "later:delayed retry:retrying run:running first:waiting second:waiting dead:dead")
			for id, state := range map[string]string{"later": "delayed", "retry": "retrying", "run": "running", "dead": "dead"} {
				harness.Equal(t, "by id", a.States("id="+id), id+":"+state)
				harness.Equal(t, "by state", a.States("max=1&state="+state), id+":"+state)
				harness.Equal(t, "of another tenant", a.States("key=globex&state="+state), "")
			}
			both := a.ListJobs("id=second&max=1")
			if len(both) != 2 || both[0].Key != "globex" || *both[0].Ahead != 0 || both[0].HeldBack != nil || *both[1].Ahead != 1 || both[1].HeldBack == nil {
				t.Fatalf("an id of two tenants: %+v", both)
			}
			harness.Equal(t, "the rule", both[1].HeldBack.Because, api.HeldByInFlight)
			harness.Equal(t, "the last error", a.JobBySeq(dead.Seq).Attempts[0].Error, "no such order")
			if j := a.JobBySeq(retry.Seq); time.Until(j.NextAt) < 50*time.Minute || j.Attempts[0].Error != "boom" {
				t.Errorf("a retrying job: %+v", j)
			}
			a.WantJobCallError("GET", fmt.Sprintf("%s/%d", harness.JobsPath, done.Seq), "", api.CodeUnknownJob, "history")
		}
		check(q.Leader)
		check(a)
		q.Leader.Kill()
		q.StartLeader()
		check(a)

		a.WantJobCallError("GET", harness.JobsPath+"/18446744073709551615", "", api.CodeUnknownJob, "no job")
		a.WantJobCallError("GET", harness.JobsPath+"?after=17", "", api.CodeBadRequest, "cursor")
		a.WantJobCallError("GET", harness.JobsPath+"?state=busy", "", api.CodeBadRequest, "state")
		a.WantJobCallError("POST", "/v1/messages/"+run.Token+"/ack?output=%7B", "", api.CodeBadRequest, "output")
		a.WantJobCallError("POST", harness.JobsPath+"/cancel", `{"seq":1}`, api.CodeForbidden, "app_cancel")
		if _, err := q.JetStream().Stream(t.Context(), "FL_HISTORY_q"); err == nil {
			t.Error("a queue without history has a stream for it")
		}
	})
}

func TestJobsAheadAndPagesInABacklog(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "priority_levels: 2").Member
		a.Batch("q", harness.BatchJobs(1100, "x", harness.BatchJob{Key: "acme", Priority: 1})...)
		a.Batch("q", harness.BatchJobs(30, "y", harness.BatchJob{Key: "globex", Priority: 1})...)
		harness.Equal(t, "ahead in another level", *a.JobBySeq(a.Submit("high", api.HeaderPriority, "0").Seq).Ahead, 0)
		all := a.ListJobs("state=waiting&key=acme&max=367")
		if len(all) != 1101 || !slices.IsSortedFunc(all, func(a, b api.Job) int { return cmp.Compare(a.Seq, b.Seq) }) {
			t.Fatalf("%d jobs, want 1101 in order", len(all))
		}
		for i, job := range all[:1100] {
			harness.Equal(t, "ahead", *job.Ahead, min(i, api.MaxJobsAhead))
		}
		a.App("q").Hold(101)
		harness.Equal(t, "ahead when 100 have started", *a.JobBySeq(all[1099].Seq).Ahead, 999)
		harness.Equal(t, "running", len(a.ListJobs("state=running&max=50")), 101)
		for i := range 20 {
			id := "fresh" + strconv.Itoa(i)
			a.Submit(id)
			harness.Equal(t, "right after its publish", a.States("id="+id), id+":waiting")
		}
	})
}

func TestAppsCancelOneJob(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "app_cancel: true, history: 1h").Member
		cancel := func(body string) string {
			_, text, _ := a.Call(a.HTTP, http.MethodPost, harness.JobsPath+"/cancel", []byte(body))
			return strings.TrimSpace(string(text))
		}
		a.Submit("run")
		running := a.App("q").Hold(1)[0]
		a.Submit("x")
		a.Submit("x", api.HeaderKey, "globex")
		a.Submit("later", api.HeaderDelay, "1h")
		harness.Equal(t, "without a key", cancel(`{"id":"x"}`), `{"waiting":0,"running":0}`)
		harness.Equal(t, "with a key", cancel(`{"id":"x","key":"acme"}`), `{"waiting":1,"running":0}`)
		harness.Equal(t, "a delayed one", cancel(`{"id":"later","key":"acme"}`), `{"waiting":1,"running":0}`)
		harness.Equal(t, "by sequence", cancel(fmt.Sprintf(`{"seq":%d}`, running.Seq)), `{"waiting":0,"running":1}`)
		harness.Equal(t, "the jobs", a.States(""), "x:waiting run:cancelled later:cancelled x:cancelled")
		harness.Equal(t, "the delayed one", a.States("id=later"), "later:cancelled")
	})
}
