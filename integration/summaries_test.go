package integration

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// summaries is the running example application.
type summaries struct {
	t   *testing.T
	url string
}

type summaryJob struct {
	ID, State      string
	Attempt, Place int
	HeldBack       string `json:"held_back"`
	Progress       struct{ Words int }
	Output         struct {
		Summary string
		Tokens  int
	}
}

func (s summaries) call(method, path, body string, status int, into any) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+"/tenants/"+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(into); err != nil || answer.StatusCode != status {
		s.t.Fatalf("%s %s: status %d, want %d; %v", method, path, answer.StatusCode, status, err)
	}
}

// submit returns the new job's path.
func (s summaries) submit(tenant, text string) string {
	s.t.Helper()
	var job summaryJob
	s.call("POST", tenant+"/jobs", text, http.StatusAccepted, &job)
	return tenant + "/jobs/" + job.ID
}

func (s summaries) get(path string) (job summaryJob) {
	s.t.Helper()
	s.call("GET", path, "", http.StatusOK, &job)
	return job
}

func TestExampleApplication(t *testing.T) {
	slow(t)
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		unavailable(t, err.Error())
	}
	p := start(t, "summaries", exec.Command("../examples/summaries/run"), "PORT=0", "PATH="+filepath.Dir(fairlead)+":"+os.Getenv("PATH"))
	t.Cleanup(func() { // a kill would leave the script's children running
		_ = p.cmd.Process.Signal(sigterm)
		p.wait(patience)
	})
	app := summaries{t: t}
	address := regexp.MustCompile(`http://127\S+\n`)
	eventually(t, "the application prints its address", patience, func() bool {
		app.url = strings.TrimSpace(address.FindString(p.out.String()))
		return app.url != ""
	})

	large := app.submit("initech", strings.Repeat("word ", 5000))
	eventually(t, "progress", patience, func() bool { return app.get(large).Progress.Words > 0 })
	app.submit("initech", "Over budget.")
	overBudget := app.submit("initech", "Over budget.")

	var flood []string
	for range 10 {
		flood = append(flood, app.submit("globex", "Short. And more."))
	}
	eventually(t, "a 429 holds the tenant back", patience, func() bool {
		var jobs []summaryJob
		app.call("GET", "globex/jobs", "", http.StatusOK, &jobs)
		return slices.ContainsFunc(jobs, func(j summaryJob) bool { return j.HeldBack == "snoozed" })
	})
	equal(t, "another tenant's summary", app.get(app.submit("acme", "Hello. Bye.")+"?wait").Output.Summary, "Hello.")
	throttled := app.get(flood[2] + "?wait")
	equal(t, "attempts of the throttled job", throttled.Attempt, 1)
	equal(t, "its tokens", throttled.Output.Tokens, 4)

	equal(t, "the job that overdraws its budget", app.get(large+"?wait").State, "done")
	equal(t, "why the next ones wait", app.get(overBudget).HeldBack, "cost_rate")
	equal(t, "place", app.get(overBudget).Place, 2)
	app.call("GET", strings.Replace(overBudget, "initech", "acme", 1), "", http.StatusNotFound, new(any))
	app.call("POST", "acme/jobs", " ", http.StatusBadRequest, new(any))
	app.call("DELETE", overBudget, "", http.StatusOK, new(any))
	equal(t, "after DELETE", app.get(overBudget).State, "cancelled")
	p.signal(sigterm)
	equal(t, "exit code", p.wait(patience), 0)
}
