package harness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// JobsPath is the API path of the jobs of the queue "q".
const JobsPath = "/v1/queues/q/jobs"

// Submit publishes a job of the tenant "acme" to the queue "q". Both its id and its payload are id.
func (a *Agent) Submit(id string, headers ...string) api.Published {
	a.T.Helper()
	return a.Publish("q", id, append([]string{api.HeaderKey, "acme", api.HeaderID, id}, headers...)...)
}

// RunNext pulls the next job from the capsule "q", settles it with s, and returns its delivery.
func (a *Agent) RunNext(s api.Settlement) api.Delivery {
	a.T.Helper()
	d := a.App("q").Hold(1)[0]
	Equal(a.T, "the settlement", a.SettleOne(d, s), api.StatusOK)
	return d
}

// JobBySeq looks up a job of the queue "q" by its sequence.
func (a *Agent) JobBySeq(seq uint64) (job api.Job) {
	a.T.Helper()
	a.Get(fmt.Sprintf("%s/%d", JobsPath, seq), &job)
	return job
}

// ListJobs returns the jobs of the queue "q" that match query, from all pages. It fails the test if a list of several
// pages has an empty one.
func (a *Agent) ListJobs(query string) (all []api.Job) {
	a.T.Helper()
	for after := ""; ; {
		var page api.JobList
		a.Get(JobsPath+"?"+query+"&after="+after, &page)
		if len(page.Jobs) == 0 && after+page.Next != "" {
			a.T.Errorf("%s has an empty page", query)
		}
		all = append(all, page.Jobs...)
		if after = page.Next; after == "" {
			return all
		}
	}
}

// States returns the jobs that match query in the form "id:state id:state".
func (a *Agent) States(query string) string {
	a.T.Helper()
	var words []string
	for _, job := range a.ListJobs(query) {
		words = append(words, job.ID+":"+string(job.State))
	}
	return strings.Join(words, " ")
}

// WantJobCallError sends a request to the app socket. It fails the test unless the response is an error with this code,
// whose message contains word.
func (a *Agent) WantJobCallError(method, path, body string, code api.Code, word string) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, method, path, []byte(body))
	if err != nil {
		a.T.Fatal(err)
	}
	if e := a.DecodeError(answer, text); e.Code != code || !strings.Contains(e.Message, word) {
		a.T.Errorf("%s: %v, want %s with %q", path, e, code, word)
	}
}

// DelayedList runs "fairlead delayed list" for a queue, and returns its decoded output.
func DelayedList(t *testing.T, a *Agent, queue string) api.DelayedList {
	t.Helper()
	out, stderr, code := Command(t, a, "delayed", "list", queue, "-o", "json")
	var list api.DelayedList
	if err := json.Unmarshal([]byte(out), &list); code != 0 || err != nil {
		t.Fatalf("delayed list: exit code %d, %v: %s%s", code, err, out, stderr)
	}
	return list
}

// OutputOf returns a job output of exactly the given size in bytes.
func OutputOf(bytes int) api.JSON { return api.JSON(`"` + strings.Repeat("x", bytes-2) + `"`) }

// DelayFrom publishes a delayed job of the tenant "acme" to the queue "q" for each id, which is also its payload. The
// first job is due at first, and the others follow at intervals of apart.
func (a *Agent) DelayFrom(first time.Time, apart time.Duration, ids []string) {
	a.T.Helper()
	var lines strings.Builder
	for i, id := range ids {
		at := first.Add(time.Duration(i) * apart)
		fmt.Fprintf(&lines, `{"data":%q,"id":%[1]q,"key":"acme","at":%q}`+"\n", id, at.Format(time.RFC3339Nano))
	}
	for _, r := range a.BatchText("q", []byte(lines.String())) {
		if r.Error != nil {
			a.T.Fatal(r.Error)
		}
	}
}

// WantRun acknowledges jobs of the capsule "q" until each wanted job has run. The deliveries in early count as already
// run. It returns how often each other payload ran, including repeats of wanted jobs.
func (a *Agent) WantRun(wanted []BatchJob, early ...api.Delivery) (others map[string]int) {
	a.T.Helper()
	missing, others := map[string]bool{}, map[string]int{}
	for _, n := range wanted {
		missing[n.Data] = true
	}
	app := a.App("q")
	for got := early; ; app.Ack(got...) {
		for _, text := range Payloads(got) {
			if !missing[text] {
				others[text]++
			}
			delete(missing, text)
		}
		if len(missing) == 0 {
			a.Settle(app.Settle...)
			return others
		}
		if got = app.Pull(100, Timeout); len(got) == 0 {
			a.T.Fatalf("%d of %d jobs never ran", len(missing), len(wanted))
		}
	}
}
