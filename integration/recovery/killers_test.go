//go:build long

package recovery

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// superviseKillable runs a worker process that the jobs of tenant killer kill, and restarts it until ctx ends.
func superviseKillable(ctx context.Context, a *harness.Agent) {
	const handler = `if [ "$FAIRLEAD_KEY" = killer ]; then kill -9 $PPID; else sleep 0.05; fi`
	for ctx.Err() == nil {
		worker := testbinary.Adopt(exec.CommandContext(ctx, harness.Fairlead, "work", "jobs", "--concurrency", "10", "--", "sh", "-c", handler))
		worker.Env = harness.Environment(a.Env()...)
		_ = worker.Run() // it is killed
		time.Sleep(10 * time.Millisecond)
	}
}

func TestOnlyTheJobsThatKillTheirWorkerDie(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, c := range []struct{ attempts, workers int }{{3, 2}, {3, 1}, {5, 1}, {5, 4}} {
		t.Run(fmt.Sprintf("%d attempts, %d workers", c.attempts, c.workers), func(t *testing.T) {
			harness.Parallel(t)
			const killers, tenants = 20, 10
			p, a := harness.StartTwoAgents(t, fmt.Sprintf("retry: {max_attempts: %d, backoff: [100ms]}", c.attempts))
			a.Batch("jobs", harness.BatchJobs(killers, "k", harness.BatchJob{Key: "killer"})...)
			for tenant := range tenants {
				a.Batch("jobs", harness.BatchJobs(20, "m", harness.BatchJob{Key: fmt.Sprint("healthy", tenant)})...)
			}
			ctx, stop := context.WithCancel(t.Context())
			var workers sync.WaitGroup
			defer workers.Wait()
			defer stop()
			for w := range c.workers {
				at := p.At(p.Leader() + 1 + w)
				workers.Go(func() { superviseKillable(ctx, at) })
			}
			harness.Eventually(t, "all jobs have ended", 4*harness.Timeout, func() bool {
				time.Sleep(100 * time.Millisecond)
				q := a.Queue("jobs")
				return q.Waiting+q.InFlight+q.Delayed == 0
			})
			var list api.DeadList
			if err := json.Unmarshal([]byte(a.MustRun("dead", "list", "jobs", "-o", "json")), &list); err != nil {
				t.Fatal(err)
			}
			harness.Equal(t, "dead letters", list.Total, killers)
			for _, d := range list.Dead {
				harness.Equal(t, "the tenant of a dead letter", d.Key, "killer")
				// Four losses beside other jobs isolate it, and two crashes of its own prove that those count.
				if d.Attempts < c.attempts || d.Attempts > max(c.attempts, 6) {
					t.Errorf("it had %d attempts", d.Attempts)
				}
			}
		})
	}
}
