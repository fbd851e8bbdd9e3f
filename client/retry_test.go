package client_test

import (
	"context"
	"errors"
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
		"an error":               {four, 5, fails, "nack 1s, nack 1m0s, nack 1m0s, reject"},
		"a panic":                {two, 5, panics, "nack 1s, reject"},
		"a step's failure":       {two, 5, swallows, "nack 1s, reject"},
		"no backoff":             {client.Retry{MaxAttempts: 2}, 5, fails, "nack, reject"},
		"no limit":               {client.Retry{Backoff: four.Backoff}, 2, fails, "nack 1s, nack"},
		"the queue's limit":      {four, 2, fails, "nack 1s, nack"},
		"the handler's delays":   {two, 5, returns(snooze, later, snooze, later), "snooze 3ns, nack 2ns, snooze 3ns, reject"},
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
				runs = append(runs, strings.TrimSpace(string(s.Result)+" "+s.Delay))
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
