package manual

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// summaries is the running example application.
type summaries struct{ exampleApp }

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
	s.request(method, "/tenants/"+path, body, status, into)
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
	app := summaries{startExampleApp(t, "summaries")}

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
	app.process.Signal(harness.SIGTERM)
	harness.Equal(t, "exit code", app.process.Wait(harness.Timeout), 0)
}
