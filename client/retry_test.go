package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestADefinitionRetriesItsJobs(t *testing.T) {
	type handler = func(context.Context, *client.Message, int) (int, error)
	fails := func(context.Context, *client.Message, int) (int, error) { return 0, errors.New("broken") }
	panics := func(context.Context, *client.Message, int) (int, error) { panic("broken") }
	swallows := func(ctx context.Context, m *client.Message, _ int) (int, error) {
		_, _ = client.Step(ctx, m, "broken", func(context.Context) (chan int, error) { return nil, nil })
		return 0, nil
	}
	returns := func(errs ...error) handler {
		return func(_ context.Context, m *client.Message, _ int) (int, error) { return 0, errs[m.Attempt-1+m.Snoozes] }
	}
	snooze, later := client.Snooze(3, errors.New("broken")), client.RetryAfter(2, errors.New("broken"))
	four := client.Retry{MaxAttempts: 4, Backoff: []time.Duration{time.Second, time.Minute}}
	two := client.Retry{MaxAttempts: 2, Backoff: four.Backoff}
	for name, c := range map[string]struct {
		retry         client.Retry
		queueAttempts int
		handle        handler
		want          string
	}{
		"an error":               {four, 5, fails, "nack 1s, nack 1m0s, nack 1m0s, reject error"},
		"a panic":                {two, 5, panics, "nack 1s, reject error"},
		"a step's failure":       {two, 5, swallows, "nack 1s, reject error"},
		"no backoff":             {client.Retry{MaxAttempts: 2}, 5, fails, "nack, reject error"},
		"no limit":               {client.Retry{Backoff: four.Backoff}, 2, fails, "nack 1s, nack"},
		"the queue's limit":      {four, 2, fails, "nack 1s, nack"},
		"the handler's delays":   {two, 5, returns(snooze, later, snooze, later), "snooze 3ns, nack 2ns, snooze 3ns, reject error"},
		"the handler's reject":   {two, 5, returns(client.Reject(errors.New("broken"))), "reject"},
		"a success at the limit": {two, 5, returns(later, nil), "nack 2ns, ack"},
	} {
		t.Run(name, func(t *testing.T) {
			agent := clienttest.New(t)
			agent.MaxAttempts = c.queueAttempts
			app := client.New(agent.Socket)
			defer app.Close()
			job := client.DefineJob[int, int]("default", "k").WithRetry(c.retry).WithClient(app)
			_, err := job.Publish(t.Context(), 0, client.Message{})
			if err := errors.Join(err, app.Work(t.Context(), "default", 1, job.Handle(c.handle), client.UntilEmpty(), client.Logger(slog.New(slog.DiscardHandler)))); err != nil {
				t.Fatal(err)
			}
			var runs []string
			for _, s := range agent.Settled() {
				runs = append(runs, strings.TrimSpace(string(s.Result)+" "+s.Delay+string(s.Cause)))
				if s.Result != "ack" && !strings.Contains(s.Reason, "broken") {
					t.Errorf("the reason is %q", s.Reason)
				}
			}
			if got := strings.Join(runs, ", "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestAHandlerSeesItsDefinitionsLimit(t *testing.T) {
	for name, c := range map[string]struct {
		definition, queue int
		want              string
		warnings          int
	}{
		"below the queue's":     {3, 12, "1 of 3, 2 of 3, 3 of 3", 0},
		"in an unlimited queue": {2, 0, "1 of 2, 2 of 2", 0},
		"the queue's":           {2, 2, "1 of 2, 2 of 2", 0},
		"none":                  {0, 2, "1 of 2, 2 of 2", 0},
		"above the queue's":     {25, 2, "1 of 2, 2 of 2", 1},
	} {
		t.Run(name, func(t *testing.T) {
			agent := agentWithJob(t)
			agent.MaxAttempts = c.queue
			app, ctx := connect(t, agent)
			var runs []string
			var log strings.Builder
			job := client.DefineJob[int, int]("default", "k").WithRetry(client.Retry{MaxAttempts: c.definition}).WithClient(app)
			handler := job.Handle(func(_ context.Context, m *client.Message, _ int) (int, error) {
				runs = append(runs, fmt.Sprint(m.Attempt, " of ", m.MaxAttempts))
				return 0, errors.New("broken")
			})
			twice := func(ctx context.Context, m *client.Message) error {
				m.Kind, m.Data = "k", []byte("0")
				_ = handler(ctx, m)
				runs = runs[:len(runs)-1]
				return handler(ctx, m)
			}
			if err := app.Work(ctx, "default", 1, twice, client.UntilEmpty(), client.Logger(slog.New(slog.NewTextHandler(&log, nil)))); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(runs, ", "); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if !strings.Contains(log.String(), fmt.Sprintf("attempt=%d max_attempts=%[1]d ", len(runs))) || strings.Count(log.String(), "more attempts than its queue") != c.warnings {
				t.Errorf("the log is %s", &log)
			}
		})
	}
}
