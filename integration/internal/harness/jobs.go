package harness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const JobsPath = "/v1/queues/q/jobs"

// Submit publishes a job of the tenant acme, whose payload is its id.
func (a *Agent) Submit(id string, headers ...string) api.Published {
	a.T.Helper()
	return a.Publish("q", id, append([]string{api.HeaderKey, "acme", api.HeaderID, id}, headers...)...)
}

// RunNext takes the next job, and settles it.
func (a *Agent) RunNext(s api.Settlement) api.Delivery {
	a.T.Helper()
	d := a.App("q").Hold(1)[0]
	Equal(a.T, "the settlement", a.SettleOne(d, s), api.StatusOK)
	return d
}

func (a *Agent) JobBySeq(seq uint64) (job api.Job) {
	a.T.Helper()
	a.Get(fmt.Sprintf("%s/%d", JobsPath, seq), &job)
	return job
}

// ListJobs follows a list to its last page.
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

// States describes a list as "id:state id:state".
func (a *Agent) States(query string) string {
	a.T.Helper()
	var words []string
	for _, job := range a.ListJobs(query) {
		words = append(words, job.ID+":"+string(job.State))
	}
	return strings.Join(words, " ")
}

// WantJobCallError wants an error of the app socket that mentions a word.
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

// DelayedList is what `delayed list -o json` prints.
func DelayedList(t *testing.T, a *Agent, queue string) api.DelayedList {
	t.Helper()
	out, stderr, code := Command(t, a, "delayed", "list", queue, "-o", "json")
	var list api.DelayedList
	if err := json.Unmarshal([]byte(out), &list); code != 0 || err != nil {
		t.Fatalf("delayed list: exit code %d, %v: %s%s", code, err, out, stderr)
	}
	return list
}

func OutputOf(bytes int) api.JSON { return api.JSON(`"` + strings.Repeat("x", bytes-2) + `"`) }

// DelayFrom publishes a job of the tenant acme for each id, which is also its payload. They fall due one after the other.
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

// WantRun acks jobs until each of the wanted ones has run, and returns how often the others did.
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
