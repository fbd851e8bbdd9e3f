//go:build long

package behaviour

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Operators cancel at one agent what an app of another works on: its handler's context ends, and nothing that it says counts.
func TestCancel(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		yaml := "queues: [{name: jobs, fair_share: true}]\ncapsules: [{name: main, queues: [jobs], concurrency: 10}]\n"
		one, two := harness.StartAgent(t, harness.Settings{ID: "one", NATS: server.URL, YAML: yaml}), harness.StartAgent(t, harness.Settings{ID: "two", NATS: server.URL, YAML: yaml})
		one.Publish("jobs", "handled", api.HeaderKey, "acme", api.HeaderID, "order-17")

		working, stop := context.WithCancel(t.Context())
		began, ended, worked := make(chan struct{}, 10), make(chan error, 10), make(chan error, 1)
		go func() {
			worked <- harness.ClientOf(two.Socket).Work(working, "main", 1, func(ctx context.Context, _ *client.Message) error {
				began <- struct{}{}
				<-ctx.Done()
				ended <- context.Cause(ctx)
				return nil
			})
		}()
		<-began
		harness.Equal(t, "what the command says", one.MustRun("cancel", "jobs", "--id", "order-17", "--key", "acme"), "cancelled 0 waiting jobs and 1 running\n")
		select {
		case cause := <-ended:
			if !errors.Is(cause, client.ErrRevoked) {
				t.Errorf("the handler's context ended with %v", cause)
			}
		case <-time.After(harness.Timeout):
			t.Fatal("the handler was not told")
		}
		stop()
		if err := <-worked; err != nil {
			t.Error(err)
		}

		// Without a session an app hears of it when it settles, at whichever agent.
		for i := range 3 {
			one.Publish("jobs", fmt.Sprint(i), api.HeaderKey, "acme")
		}
		held := two.App("main").Pull(1, harness.Timeout)
		harness.Equal(t, "what the command says", one.MustRun("cancel", "jobs", "--seq", fmt.Sprint(held[0].Seq)), "cancelled 0 waiting jobs and 1 running\n")
		harness.Equal(t, "what the command says of it again", one.MustRun("cancel", "jobs", "--seq", fmt.Sprint(held[0].Seq)), "cancelled 0 waiting jobs and 0 running\n")
		for _, a := range []*harness.Agent{two, one, two} {
			harness.Equal(t, "the ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusCancelled)
		}

		const many = 3000
		one.Batch("jobs", harness.BatchJobs(many, "x", harness.BatchJob{Key: "acme"})...)
		one.Publish("jobs", "other", api.HeaderKey, "globex")
		from := time.Now()
		harness.Equal(t, "what the command says", one.MustRun("cancel", "jobs", "--key", "acme"), fmt.Sprintf("cancelled %d waiting jobs and 0 running\n", many+2))
		t.Logf("%d were cancelled in %v", many+2, time.Since(from))
		got := two.App("main").Pull(10, harness.Timeout)
		if len(got) != 1 || string(got[0].Payload()) != "other" {
			t.Errorf("left are %q", harness.Payloads(got))
		}
	})
}
