package dashboard

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/overview"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// fakeJobs knows job 17 of the queue orders.
type fakeJobs struct{ Queues }

func (fakeJobs) Definition(queue string) (config.Queue, bool) {
	return config.Queue{}, queue == "orders"
}

func (fakeJobs) Job(_ context.Context, _ string, seq uint64, _ time.Duration) (*api.Job, error) {
	if seq != 17 {
		return nil, &api.Error{Code: api.CodeUnknownJob, Message: "set history"}
	}
	return &api.Job{
		Seq: seq, ID: "order-17", Output: []byte(`"secret"`), Progress: []byte(`"secret"`), Attempts: []api.JobAttempt{{Error: "secret"}}, RetryError: "secret",
	}, nil
}

func (f fakeJobs) Jobs(ctx context.Context, queue string, _ api.JobQuery) (*api.JobList, error) {
	job, err := f.Job(ctx, queue, 17, 0)
	return &api.JobList{Jobs: []api.Job{*job}}, err
}

func TestJobLookups(t *testing.T) {
	a := newActionRig(t)
	operator, viewer := a.browser(), a.browser()
	a.call(operator, "GET", a.Link(), "")
	for _, c := range []struct {
		browser         *http.Client
		query, says     string
		status, secrets int
	}{
		{operator, "queue=orders&seq=17", "order-17", 200, 4},
		{operator, "queue=orders&id=order-17", "order-17", 200, 2},
		{viewer, "queue=orders&seq=17", hiddenError, 200, 0},
		{viewer, "queue=orders&seq=17", `"withheld":true`, 200, 0},
		{viewer, "queue=orders&id=order-17", "order-17", 200, 0},
		{viewer, "queue=orders&seq=18", "set history", 200, 0},
		{viewer, "queue=orders&seq=x", `seq="x"`, 400, 0},
		{viewer, "queue=orders&state=x", `state="x"`, 400, 0},
		{viewer, "queue=orders&error=sec", "signed in", 403, 0},
		{viewer, "queue=orders&group=0123456789abcdef", "signed in", 403, 0},
		{viewer, "queue=orders&slowest=25", "order-17", 200, 0},
		{viewer, "queue=x", `no queue "x"`, 400, 0},
	} {
		answer, err := c.browser.Get(a.URL() + "jobs?" + c.query)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if answer.StatusCode != c.status || !strings.Contains(string(body), c.says) || strings.Count(string(body), "secret") != c.secrets {
			t.Errorf("%s: %d %s", c.query, answer.StatusCode, body)
		}
	}
}

// failingOverviews shows all viewers the same overview, which has a dead letter.
type failingOverviews struct {
	fakeOverviews
	shared *api.Overview
}

func (f failingOverviews) Snapshot(context.Context) (*overview.Snapshot, error) {
	return &overview.Snapshot{Overview: f.shared}, nil
}

func TestOnlyOperatorsSeeTheErrorsOfDeadLetters(t *testing.T) {
	letter := api.DeadLetter{ID: "order-17", LastError: "secret", Headers: map[string]string{"user": "secret"}}
	h := &handler{Settings: anonymous{}, Overviews: failingOverviews{shared: &api.Overview{Queues: []api.QueueOverview{{Latest: []api.DeadLetter{letter}}}}}}
	for _, c := range []struct {
		session string
		secrets int
	}{{"none", 0}, {h.sessions.issue(time.Hour), 2}} {
		request, answer := httptest.NewRequest("GET", "http://localhost/overview", nil), httptest.NewRecorder()
		request.AddCookie(&http.Cookie{Name: cookieName(request), Value: c.session})
		h.ServeHTTP(answer, request)
		if body := answer.Body.String(); !strings.Contains(body, "order-17") || strings.Count(body, "secret") != c.secrets {
			t.Errorf("want %d secrets: %s", c.secrets, body)
		}
	}
}

// failingLetters answers each lookup of a dead letter with its error.
type failingLetters struct {
	fakeJobs
	err error
}

func (f failingLetters) DeadLetter(context.Context, string, uint64) (*api.DeadLetter, error) {
	return nil, f.err
}

func TestOnlyAFailedJobsMissingLetterCountsAsGone(t *testing.T) {
	missing, ended := failingLetters{err: &api.Error{Code: api.CodeNotFound}}, time.Unix(1, 0)
	dead := api.Job{State: api.JobDead, EndedAt: ended}
	for name, c := range map[string]struct {
		jobs Queues
		job  api.Job
		gone bool
	}{
		"a deleted letter":          {missing, dead, true},
		"that of an evicted job":    {missing, api.Job{Reason: "evicted", EndedAt: ended}, true},
		"a stored letter":           {failingLetters{}, dead, false},
		"a failed lookup":           {failingLetters{err: &api.Error{Code: api.CodeOverloaded}}, dead, false},
		"a letter that is to come":  {missing, api.Job{State: api.JobDead}, false},
		"a job that has not failed": {missing, api.Job{State: api.JobDone, EndedAt: ended}, false},
	} {
		h := &handler{Queues: c.jobs}
		expect.Equal(t, name, h.letterGone(t.Context(), "q", &c.job), c.gone)
	}
}
