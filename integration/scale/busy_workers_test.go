//go:build long

package scale

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestBusyWorkersLeaveConnectionsForAPublisher(t *testing.T) {
	harness.Slow(t)
	const workers, slots, jobs = 200, 16, 20_000
	const queue = "queues: [{name: q}]\n"
	server := harness.StartNATS(t)
	leader := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: server.URL, YAML: queue})
	pod := harness.StartAgent(t, harness.Settings{ID: "pod", NATS: server.URL, YAML: queue + "coordination: {lead: false}\n"})
	leader.Batch("q", harness.BatchJobs(jobs, "", harness.BatchJob{})...)

	var runs atomic.Int64
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer running.Wait()
	defer stop()
	for range workers {
		running.Go(func() {
			_ = harness.ClientOf(pod.Socket).Work(ctx, "q", slots, func(context.Context, *client.Message) error {
				time.Sleep(time.Duration(200+runs.Add(1)*37%1500) * time.Millisecond)
				return nil
			}, client.Logger(slog.New(slog.DiscardHandler)))
		})
	}
	harness.Eventually(t, "all workers are busy", 4*harness.Timeout, func() bool { return runs.Load() > 2*workers*slots })
	leader.Signal(syscall.SIGSTOP)
	for thaw := time.Now().Add(4 * time.Second); time.Now().Before(thaw); time.Sleep(50 * time.Millisecond) {
		pod.HTTP.CloseIdleConnections()
		if _, refusal := pod.TryPublish("q", ""); refusal != nil {
			t.Errorf("a publish is refused: %v", refusal)
			break
		}
	}
	leader.Signal(syscall.SIGCONT)
	harness.Eventually(t, "all jobs have started", 4*harness.Timeout, func() bool { return runs.Load() >= jobs })
}
