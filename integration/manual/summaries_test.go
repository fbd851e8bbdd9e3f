package manual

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

	"github.com/fairlead/fairlead/integration/internal/harness"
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
	harness.Slow(t)
	harness.Parallel(t)
	if _, err := exec.LookPath("python3"); err != nil {
		harness.SkipUnlessCI(t, err.Error())
	}
	p := harness.Start(t, "summaries", exec.Command("../../examples/summaries/run"), "PORT=0", "PATH="+filepath.Dir(harness.Fairlead)+":"+os.Getenv("PATH"))
	t.Cleanup(func() { // a kill would leave the script's children running
		_ = p.Cmd.Process.Signal(harness.SIGTERM)
		p.Wait(harness.Timeout)
	})
	app := summaries{t: t}
	address := regexp.MustCompile(`http://127\S+\n`)
	harness.Eventually(t, "the application prints its address", harness.Timeout, func() bool {
		app.url = strings.TrimSpace(address.FindString(p.Stdout.String()))
		return app.url != ""
	})

	large := app.submit("initech", strings.Repeat("word ", 5000))
	harness.Eventually(t, "progress", harness.Timeout, func() bool { return app.get(large).Progress.Words > 0 })
	app.submit("initech", "Over budget.")
	overBudget := app.submit("initech", "Over budget.")

	var flood []string
	for range 10 {
		flood = append(flood, app.submit("globex", "Short. And more."))
	}
	harness.Eventually(t, "a 429 holds the tenant back", harness.Timeout, func() bool {
		var jobs []summaryJob
		app.call("GET", "globex/jobs", "", http.StatusOK, &jobs)
		return slices.ContainsFunc(jobs, func(j summaryJob) bool { return j.HeldBack == "snoozed" })
	})
	harness.Equal(t, "another tenant's summary", app.get(app.submit("acme", "Hello. Bye.")+"?wait").Output.Summary, "Hello.")
	throttled := app.get(flood[2] + "?wait")
	harness.Equal(t, "attempts of the throttled job", throttled.Attempt, 1)
	harness.Equal(t, "its tokens", throttled.Output.Tokens, 4)

	harness.Equal(t, "the job that overdraws its budget", app.get(large+"?wait").State, "done")
	harness.Equal(t, "why the next ones wait", app.get(overBudget).HeldBack, "cost_rate")
	harness.Equal(t, "place", app.get(overBudget).Place, 2)
	app.call("GET", strings.Replace(overBudget, "initech", "acme", 1), "", http.StatusNotFound, new(any))
	app.call("POST", "acme/jobs", " ", http.StatusBadRequest, new(any))
	app.call("DELETE", overBudget, "", http.StatusOK, new(any))
	harness.Equal(t, "after DELETE", app.get(overBudget).State, "cancelled")
	p.Signal(harness.SIGTERM)
	harness.Equal(t, "exit code", p.Wait(harness.Timeout), 0)
}
