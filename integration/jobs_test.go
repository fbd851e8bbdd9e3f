package integration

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
)

const jobsPath = "/v1/queues/q/jobs"

// A tracked queue is q at two agents, of which only one may lead.
type trackedQueue struct {
	t              *testing.T
	server         *natsServer
	yaml           string
	leader, member *agent
}

func startTracked(t *testing.T, queue string) *trackedQueue {
	t.Helper()
	return startTrackedOn(t, startNATS(t), queue)
}

func startTrackedOn(t *testing.T, server *natsServer, queue string) *trackedQueue {
	t.Helper()
	q := &trackedQueue{t: t, server: server, yaml: "queues: [{name: q, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"}
	q.startLeader()
	q.startMember()
	return q
}

func (q *trackedQueue) startLeader() {
	q.leader = startAgent(q.t, settings{id: "leader", nats: q.server.url, yaml: q.yaml})
	eventually(q.t, "the queue has a leader", patience, func() bool { return q.leader.operate("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
}

func (q *trackedQueue) startMember() {
	q.member = startAgent(q.t, settings{id: "member", nats: q.server.url, yaml: q.yaml + "coordination: {lead: false}\n"})
}

// crash kills both agents, and starts new ones.
func (q *trackedQueue) crash() {
	q.leader.kill()
	q.member.kill()
	q.startLeader()
	q.startMember()
}

// submit publishes a job of the tenant acme, whose payload is its id.
func (a *agent) submit(id string, headers ...string) api.Published {
	a.t.Helper()
	return a.publish("q", id, append([]string{api.HeaderKey, "acme", api.HeaderID, id}, headers...)...)
}

// runNext takes the next job, and settles it.
func (a *agent) runNext(s api.Settlement) api.Delivery {
	a.t.Helper()
	d := a.app("q").hold(1)[0]
	equal(a.t, "the settlement", a.say(d, s), api.StatusOK)
	return d
}

func (a *agent) jobBySeq(seq uint64) (job api.Job) {
	a.t.Helper()
	a.get(fmt.Sprintf("%s/%d", jobsPath, seq), &job)
	return job
}

// listJobs follows a list to its last page.
func (a *agent) listJobs(query string) (all []api.Job) {
	a.t.Helper()
	for after := ""; ; {
		var page api.JobList
		a.get(jobsPath+"?"+query+"&after="+after, &page)
		if len(page.Jobs) == 0 && after+page.Next != "" {
			a.t.Errorf("%s has an empty page", query)
		}
		all = append(all, page.Jobs...)
		if after = page.Next; after == "" {
			return all
		}
	}
}

// states describes a list as "id:state id:state".
func (a *agent) states(query string) string {
	a.t.Helper()
	var words []string
	for _, job := range a.listJobs(query) {
		words = append(words, job.ID+":"+string(job.State))
	}
	return strings.Join(words, " ")
}

// refusesJobCall wants an error of the app socket that mentions a word.
func (a *agent) refusesJobCall(method, path, body string, code api.Code, word string) {
	a.t.Helper()
	answer, text, err := a.call(a.http, method, path, []byte(body))
	if err != nil {
		a.t.Fatal(err)
	}
	if e := a.refusal(answer, text); e.Code != code || !strings.Contains(e.Message, word) {
		a.t.Errorf("%s: %v, want %s with %q", path, e, code, word)
	}
}

func TestJobsAreFoundInEveryStateWithoutHistory(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true, concurrency_per_key: 1")
		a := q.member
		for _, id := range []string{"done", "dead", "retry", "run", "first", "second"} {
			a.submit(id)
		}
		done := a.runNext(api.Settlement{Result: api.Ack, Output: "1"})
		dead := a.runNext(api.Settlement{Result: api.Reject, Reason: "no such order"})
		retry := a.runNext(api.Settlement{Result: api.Nack, Delay: "1h", Reason: "boom"})
		run := a.runNext(api.Settlement{Result: api.Extend, Progress: `{"pct":40}`})
		a.submit("later", api.HeaderDelay, "1h")
		q.server.publisher()("fl.q.q.d.globex", "plain", "fairlead-id", "second")
		eventually(t, "the progress shows", patience, func() bool { return string(a.jobBySeq(run.Seq).Progress) == `{"pct":40}` })
		equal(t, "the agent of the attempt", a.jobBySeq(run.Seq).Attempts[0].Agent, "member")

		check := func(a *agent) {
			t.Helper()
			equal(t, "all of acme", a.states("key=acme&max=2"), "later:delayed retry:retrying run:running first:waiting second:waiting dead:dead")
			for id, state := range map[string]string{"later": "delayed", "retry": "retrying", "run": "running", "dead": "dead"} {
				equal(t, "by id", a.states("id="+id), id+":"+state)
				equal(t, "by state", a.states("max=1&state="+state), id+":"+state)
				equal(t, "of another tenant", a.states("key=globex&state="+state), "")
			}
			both := a.listJobs("id=second&max=1")
			if len(both) != 2 || both[0].Key != "globex" || *both[0].Ahead != 0 || both[0].HeldBack != nil || *both[1].Ahead != 1 || both[1].HeldBack == nil {
				t.Fatalf("an id of two tenants: %+v", both)
			}
			equal(t, "the rule", both[1].HeldBack.Because, api.HeldByInFlight)
			equal(t, "the last error", a.jobBySeq(dead.Seq).Attempts[0].Error, "no such order")
			if j := a.jobBySeq(retry.Seq); time.Until(j.NextAt) < 50*time.Minute || j.Attempts[0].Error != "boom" {
				t.Errorf("a retrying job: %+v", j)
			}
			a.refusesJobCall("GET", fmt.Sprintf("%s/%d", jobsPath, done.Seq), "", api.CodeUnknownJob, "history")
		}
		check(q.leader)
		check(a)
		q.leader.kill()
		q.startLeader()
		check(a)

		a.refusesJobCall("GET", jobsPath+"/18446744073709551615", "", api.CodeUnknownJob, "no job")
		a.refusesJobCall("GET", jobsPath+"?after=17", "", api.CodeBadRequest, "cursor")
		a.refusesJobCall("GET", jobsPath+"?state=busy", "", api.CodeBadRequest, "state")
		a.refusesJobCall("POST", "/v1/messages/"+run.Token+"/ack?output=%7B", "", api.CodeBadRequest, "output")
		a.refusesJobCall("POST", jobsPath+"/cancel", `{"seq":1}`, api.CodeForbidden, "app_cancel")
		if _, err := q.jetStream().Stream(t.Context(), "FL_HISTORY_q"); err == nil {
			t.Error("a queue without history has a stream for it")
		}
	})
}

func TestJobsAheadAndPagesInABacklog(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "priority_levels: 2").member
		a.batch("q", notes(1100, "x", note{Key: "acme", Priority: 1})...)
		a.batch("q", notes(30, "y", note{Key: "globex", Priority: 1})...)
		equal(t, "ahead in another level", *a.jobBySeq(a.submit("high", api.HeaderPriority, "0").Seq).Ahead, 0)
		all := a.listJobs("state=waiting&key=acme&max=367")
		if len(all) != 1101 || !slices.IsSortedFunc(all, func(a, b api.Job) int { return cmp.Compare(a.Seq, b.Seq) }) {
			t.Fatalf("%d jobs, want 1101 in order", len(all))
		}
		for i, job := range all[:1100] {
			equal(t, "ahead", *job.Ahead, min(i, api.MaxJobsAhead))
		}
		a.app("q").hold(101)
		equal(t, "ahead when 100 have started", *a.jobBySeq(all[1099].Seq).Ahead, 999)
		equal(t, "running", len(a.listJobs("state=running&max=50")), 101)
		for i := range 20 {
			id := "fresh" + strconv.Itoa(i)
			a.submit(id)
			equal(t, "right after its publish", a.states("id="+id), id+":waiting")
		}
	})
}

func TestAppsCancelOneJob(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "app_cancel: true, history: 1h").member
		cancel := func(body string) string {
			_, text, _ := a.call(a.http, http.MethodPost, jobsPath+"/cancel", []byte(body))
			return strings.TrimSpace(string(text))
		}
		a.submit("run")
		running := a.app("q").hold(1)[0]
		a.submit("x")
		a.submit("x", api.HeaderKey, "globex")
		a.submit("later", api.HeaderDelay, "1h")
		equal(t, "without a key", cancel(`{"id":"x"}`), `{"waiting":0,"running":0}`)
		equal(t, "with a key", cancel(`{"id":"x","key":"acme"}`), `{"waiting":1,"running":0}`)
		equal(t, "a delayed one", cancel(`{"id":"later","key":"acme"}`), `{"waiting":1,"running":0}`)
		equal(t, "by sequence", cancel(fmt.Sprintf(`{"seq":%d}`, running.Seq)), `{"waiting":0,"running":1}`)
		equal(t, "the jobs", a.states(""), "x:waiting run:cancelled later:cancelled x:cancelled")
		equal(t, "the delayed one", a.states("id=later"), "later:cancelled")
	})
}
