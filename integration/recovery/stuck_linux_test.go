//go:build long

package recovery

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAnAgentWhoseServerIsStuckExits(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	needPrlimit(t)
	const unavailable = 69
	for name, row := range map[string]struct {
		signal syscall.Signal
		code   int
	}{"by itself": {0, unavailable}, "after SIGTERM": {syscall.SIGTERM, 0}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
			settings := harness.Settings{ID: "a", Dir: harness.TempDir(t), Embedded: "listen: " + address, YAML: "queues: [{name: q}, {name: once, retry: {max_attempts: 1}, ack_wait: 5s}]"}
			a, jobs := harness.StartAgent(t, settings), harness.BatchJobs(100, "job", harness.BatchJob{})
			a.Batch("q", jobs...)
			a.Batch("once", jobs[:2]...)
			worker, _ := a.SessionApp("once")
			running := worker.Hold(2)
			harness.DeadlockServer(t, a, address)
			if row.signal != 0 {
				a.Signal(row.signal)
			}
			harness.Equal(t, "the exit code", a.Wait(2*time.Minute), row.code)
			harness.WantText(t, a.Stderr.String(), "the embedded NATS server is stuck", "compactLocked")
			a = harness.StartAgent(t, settings)
			harness.Equal(t, "the ack of a job that goes on", a.SettleOne(running[0], api.Settlement{Result: api.Ack}), api.StatusOK)
			wantRecovery(a, jobs)
			harness.Equal(t, "the job that was cut off", a.App("once").Hold(1)[0].Seq, running[1].Seq)
		})
	}
}
