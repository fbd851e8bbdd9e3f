//go:build long

package behaviour

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startLoneAgent starts the only agent of the queue "q". The argument queue holds more YAML fields for the queue.
func startLoneAgent(t *testing.T, queue string) *harness.Agent {
	t.Helper()
	return harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q, " + queue + "}]\n"})
}

// workUntilEmpty runs a worker as "fairlead work --exit-when-empty" does, and returns its number of jobs and its time.
func workUntilEmpty(t *testing.T, a *harness.Agent, capsule string) (jobs int, took time.Duration) {
	t.Helper()
	c, began := harness.ClientOf(a.Socket), time.Now()
	defer c.Close()
	if err := c.Work(t.Context(), capsule, 1, func(context.Context, *client.Message) error { jobs++; return nil }, client.UntilEmpty()); err != nil {
		t.Fatal(err)
	}
	return jobs, time.Since(began)
}

func TestAWorkerThatExitsWhenEmptyFirstRunsWhatIsDue(t *testing.T) {
	for name, row := range map[string]struct {
		queue, capsule, pause string
		jobs                  int
		took                  time.Duration
	}{
		"the queue's rate":       {"limits: {rate: 1/s}", "q", "", 10, 9 * time.Second},
		"a slow rate":            {"limits: {rate: 5/m}", "queues:q", "", 10, 108 * time.Second},
		"the tenant's rate":      {"plans: {default: {rate: 1/s}}", "q", "", 10, 9 * time.Second},
		"a budget":               {"limits: {cost_rate: 1/s, cost_burst: 1}", "q", "", 10, 8 * time.Second},
		"no limit":               {"limits: {}", "q", "", 10, 0},
		"a paused queue":         {"limits: {rate: 1/h}", "q", "/pause", 0, 0},
		"a paused tenant":        {"limits: {rate: 1/h}", "q", "/keys/acme/pause", 0, 0},
		"a paused tenant's rate": {"plans: {default: {rate: 1/h}}", "q", "/keys/acme/pause", 0, 0},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startLoneAgent(t, "fair_share: true, "+row.queue)
			a.Publish("q", "later", api.HeaderDelay, "24h")
			for range 10 {
				a.Publish("q", "", api.HeaderKey, "acme")
			}
			if row.pause != "" {
				a.RunNext(api.Settlement{Result: api.Ack}) // uses up the rate
				if err := a.AdminCall("POST", "/v1/queues/q"+row.pause, "", new(api.Paused)); err != nil {
					t.Fatal(err)
				}
			}
			if jobs, took := workUntilEmpty(t, a, row.capsule); jobs != row.jobs || took < row.took || took > row.took*102/100+1500*time.Millisecond {
				t.Errorf("it ran %d jobs in %s, want %d in %s", jobs, took, row.jobs, row.took)
			}
		})
	}
}

func TestAWorkerThatExitsWhenEmptyRunsOverdueJobs(t *testing.T) {
	for _, future := range []int{0, 150} { // more than a page of the list of jobs
		harness.RunVirtually(t, fmt.Sprint(future, " jobs of the future"), func(t *testing.T) {
			settings := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}]\n"}
			a := harness.StartAgent(t, settings)
			for range future {
				a.Publish("q", "", api.HeaderDelay, "24h")
			}
			for range 3 {
				a.Publish("q", "", api.HeaderDelay, "1m")
			}
			a.Stop()
			time.Sleep(2 * time.Minute)
			if jobs, took := workUntilEmpty(t, harness.StartAgent(t, settings), "q"); jobs != 3 || took > 4*time.Second {
				t.Errorf("it ran %d of 3 jobs in %s", jobs, took)
			}
		})
	}
}

func TestAGoWorkerSummarizesOnlyTheJobsThatArePutOff(t *testing.T) {
	typed := client.DefineJob[int, int]("q", "sms").Handle(func(context.Context, *client.Message, int) (int, error) { return 0, nil })
	for name, handler := range map[string]client.Handler{"an unknown kind": client.Mux{}.Run, "an invalid payload": typed} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startLoneAgent(t, "unknown_kind_grace: 150s, retry: {max_attempts: 1}")
			for range 5 {
				a.Publish("q", "text", api.HeaderKind, "sms")
			}
			var log strings.Builder
			runs := 0
			ctx, stop := context.WithTimeout(t.Context(), 4*time.Minute)
			defer stop()
			err := harness.ClientOf(a.Socket).Work(ctx, "q", 1, func(ctx context.Context, m *client.Message) error {
				runs++
				return handler(ctx, m)
			}, client.Logger(slog.New(slog.NewTextHandler(&log, nil))))
			harness.Equal(t, "the worker's error", err, nil)
			a.AwaitDead("q", 5)
			counted := 0
			for _, rest := range strings.Split(log.String(), " count=")[1:] {
				var n int
				_, _ = fmt.Sscan(rest, &n)
				counted += n
			}
			harness.Equal(t, "the summaries", strings.Count(log.String(), " count="), 3)
			harness.Equal(t, "the lines of the first job, and of the last attempts", strings.Count(log.String(), "a message failed"), 1+5)
			harness.Equal(t, "the runs in the summaries", counted, runs-1-5)
		})
	}
}

func TestAHandlersCallWaitsNoLongerThanItsJobLasts(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startLoneAgent(t, "retry: {max_attempts: 1}")
		a.Publish("q", "")
		c := harness.ClientOf(a.Socket)
		ctx, stop := context.WithCancel(t.Context())
		started, stopped := make(chan struct{}), make(chan struct{})
		var worker sync.WaitGroup
		worker.Go(func() {
			_ = c.Work(ctx, "q", 1, func(ctx context.Context, _ *client.Message) error { // no agent takes its result
				defer stop()
				close(started)
				<-stopped
				brief, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				for _, call := range []struct {
					ctx   context.Context
					took  time.Duration
					cause error
				}{
					{t.Context(), 0, client.ErrNoAgent},
					{client.WithDelivery(ctx, ""), 0, client.ErrNoAgent},
					{brief, 10 * time.Second, context.DeadlineExceeded},
					{context.WithoutCancel(ctx), 35 * time.Second, client.ErrRevoked}, // the rest of the lease
					{context.WithoutCancel(ctx), 0, client.ErrRevoked},
					{client.WithDelivery(t.Context(), "token"), time.Minute, client.ErrNoAgent},
				} {
					began := time.Now()
					_, err := c.Publish(call.ctx, "q", client.Message{})
					if took := time.Since(began); !errors.Is(err, client.ErrNoAgent) || !errors.Is(err, call.cause) || (took-call.took).Abs() > time.Second {
						t.Errorf("got %v after %s, want %v after %s", err, took, call.cause, call.took)
					}
				}
				return nil
			}, client.Lease(45*time.Second), client.AbandonAfter(time.Hour), client.Logger(slog.New(slog.DiscardHandler)))
		})
		<-started
		a.Kill()
		close(stopped)
		worker.Wait()
	})
}
