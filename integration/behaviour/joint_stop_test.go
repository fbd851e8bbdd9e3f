//go:build long

package behaviour

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The job has one attempt, and takes two minutes. Its handler needs three seconds to save its state after a revocation.
func TestAGoWorkerAndItsAgentStopTogether(t *testing.T) {
	const never = time.Hour
	for name, row := range map[string]struct {
		cause     agent.StopCause
		stopAfter time.Duration // from the agent's exit to the worker's stop; if it is 0, the worker is told first
		absence   time.Duration
		revoked   time.Duration // after the agent's exit, or never
	}{
		"no agent follows":       {agent.StopOrRestart, 0, 3 * time.Minute, 10500 * time.Millisecond},
		"a slow restart":         {agent.StopOrRestart, 0, 12 * time.Second, 10500 * time.Millisecond},
		"a late stop":            {agent.StopOrRestart, 20 * time.Second, 3 * time.Minute, 20 * time.Second},
		"a quick restart":        {agent.StopOrRestart, 0, 9900 * time.Millisecond, never},
		"an announced restart":   {agent.StopToRestart, 0, 9900 * time.Millisecond, never},
		"a stop after a restart": {agent.StopOrRestart, 20 * time.Second, 15 * time.Second, never},
		"the worker goes on":     {agent.StopOrRestart, never, time.Minute, never},
		"the agent is killed":    {killed, 0, time.Minute, never},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			settings := harness.Settings{Dir: harness.TempDir(t), YAML: "queues: [{name: q, history: 1h, retry: {max_attempts: 1}}]\n"}
			if row.cause == killed { // a virtual agent cannot be killed with its server
				settings.NATS = harness.StartNATS(t).URL
			}
			a := harness.StartAgent(t, settings)
			seq := a.Publish("q", "").Seq
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			started, ended, revokedAt := make(chan struct{}), make(chan error, 1), time.Time{}
			c := harness.ClientOf(a.Socket)
			defer c.Close()
			go func() {
				ended <- c.Work(ctx, "q", 1, func(ctx context.Context, _ *client.Message) error {
					close(started)
					select {
					case <-time.After(2 * time.Minute):
					case <-ctx.Done():
						revokedAt = time.Now()
						time.Sleep(3 * time.Second)
					}
					return nil
				}, client.Lease(5*time.Minute), client.Limit(1), client.Logger(slog.New(slog.DiscardHandler)))
			}()
			<-started
			if row.stopAfter == 0 {
				stop()
			}
			time.Sleep(time.Second)
			if row.cause == killed {
				a.Kill()
			} else {
				a.BeginStop(row.cause)
			}
			a.Wait(time.Minute)
			exit := time.Now()
			defer time.AfterFunc(row.stopAfter, stop).Stop()
			time.Sleep(row.absence)
			a = harness.StartAgent(t, settings)
			harness.Equal(t, "the worker's error", <-ended, nil)

			if row.revoked == never {
				harness.Equal(t, "the revocation", revokedAt, time.Time{})
			} else {
				harness.Equal(t, "the time until the revocation", revokedAt.Sub(exit).Round(500*time.Millisecond), row.revoked)
				harness.Equal(t, "the jobs that come back", len(a.App("q").Take(1, 1)), 1)
			}
			job, err := c.Job(t.Context(), "q", client.JobRef{Seq: seq})
			if err != nil || job.State != api.JobDone {
				t.Errorf("the job is %+v, %v", job, err)
			}
		})
	}
}
