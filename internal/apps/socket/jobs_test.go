package socket

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func (f *fakeAgent) Job(_ context.Context, queue string, seq uint64, _ time.Duration) (*api.Job, error) {
	return &api.Job{Queue: queue, Seq: seq, State: api.JobWaiting, Attempts: []api.JobAttempt{}}, nil
}

func (f *fakeAgent) Jobs(context.Context, string, api.JobQuery) (*api.JobList, error) {
	return &api.JobList{Jobs: []api.Job{}}, nil
}

func (f *fakeAgent) FollowJob(ctx context.Context, def *config.Queue, w *api.JobWait, wait time.Duration, done func(*api.Job, error)) {
	go func() { done(f.Job(ctx, def.Name, w.Seq, wait)) }()
}

func TestMalformedJobCallsAreNamed(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Face = Admin })
	for _, c := range []struct{ method, path, body, names string }{
		{"GET", "/order-17", "", "not a sequence"},
		{"GET", "/17?wait=soon", "", "wait="},
		{"GET", "/17?wait=6m", "", "wait="},
		{"GET", "?state=busy", "", "state="},
		{"GET", "?max=0", "", "max="},
		{"GET", "?id=", "", "the id parameter is empty"},
		{"GET", "?kind=", "", "the kind parameter is empty"},
		{"GET", "?kind=%ff", "", "UTF-8"},
		{"GET", "?id=%20", "", "id is blank"},
		{"POST", "/cancel", `{"id":" ","key":"acme"}`, "id is blank"},
		{"POST", "/cancel", `{"id":17,"key":42,"seq":1}`, "name one job"},
		{"GET", "?key=%ff", "", "key"},
		{"GET", "?wait=1s", "", "the wait parameter needs an id"},
		{"POST", "/cancel", `{"key":"acme"}`, "name one job"},
		{"POST", "/cancel", `{"id":"a","seq":1}`, "name one job"},
	} {
		a := r.call(c.method, "/v1/queues/orders/jobs"+c.path, c.body)
		if a.StatusCode != http.StatusBadRequest || !strings.Contains(a.body, c.names) {
			t.Errorf("%s %s: %d %s, want a 400 with %q", c.path, c.body, a.StatusCode, a.body, c.names)
		}
	}
}

func TestAPageOfJobsAnnouncesItsLength(t *testing.T) {
	answer := httptest.NewRecorder()
	(&exchange{Server: new(Server), w: answer}).writePage(&api.JobList{Jobs: make([]api.Job, 2), Next: "more"})
	expect.Equal(t, "the length", answer.Header().Get("Content-Length"), fmt.Sprint(answer.Body.Len()))
}
