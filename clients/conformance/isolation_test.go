package conformance

import (
	"context"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestIsolation(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a fresh context for each job", queue: ", fair_share: true", run: freshContext, pool: true},
		{name: "middleware", queue: oneAttempt, run: aroundJobs, pool: true},
	})
}

func freshContext(s *scene) {
	const jobs = 20
	for i := range jobs {
		s.putFor(fmt.Sprint("tenant", i), `{"remember":true,"ms":5}`)
	}
	w := s.worker(3)
	for _, e := range w.await(jobs, "end") {
		if e.Inherited != "" || e.Remembered != e.Key || e.Key == "" {
			s.Errorf("the job of %q began with %q, and ended with %q", e.Key, e.Inherited, e.Remembered)
		}
	}
}

func aroundJobs(s *scene) {
	s.put(`{"around":true}`, `{"around":true,"fail":"reject"}`)
	w := s.worker(1)
	if letter := s.dead(1)[0]; letter.Reason != "rejected" {
		s.Errorf("the middleware lost the verdict: %+v", letter)
	}
	w.await(2, "/outer")
	w.printed("outer inner start end /inner /outer outer inner start /inner /outer")
}

// serve finishes n jobs, each with an output.
func (a *agent) serve(t *testing.T, capsule string, n int, output func(*client.Message) any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	err := a.app.Work(ctx, capsule, 64, func(_ context.Context, m *client.Message) error { return m.SetOutput(output(m)) }, client.Limit(n))
	if err != nil || ctx.Err() != nil {
		t.Fatalf("working on %d jobs: %v, %v", n, err, ctx.Err())
	}
}
