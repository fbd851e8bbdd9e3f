//go:build long

package behaviour

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// runWorker runs a Go worker until the test ends.
func runWorker(t *testing.T, a *harness.Agent, capsule string, slots int, handler client.Handler) {
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = harness.ClientOf(a.Socket).Work(t.Context(), capsule, slots, handler, client.Logger(slog.New(slog.DiscardHandler))) // it ends with the test
	})
	t.Cleanup(worker.Wait)
}

// promptness counts the healthy jobs, and those of them that have started within a second.
type promptness struct {
	sent   int64
	prompt atomic.Int64
}

func (p *promptness) run(m *client.Message) error {
	if time.Since(m.EnqueuedAt) < time.Second {
		p.prompt.Add(1)
	}
	time.Sleep(100 * time.Millisecond)
	return nil
}

func (p *promptness) wantAll(t *testing.T) {
	t.Helper()
	time.Sleep(time.Second)
	harness.Equal(t, "the healthy jobs that have started within a second", p.prompt.Load(), p.sent)
}

// Celery acks a task that calls retry() without an exception. A sender's last attempt often returns normally.
func TestADeadEndpointThatIsRetriedEarnsNoTrust(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a, healthy := startHangingFleetWith(t, 1, starterQueue(t)).agent(), new(promptness)
		runWorker(t, a, "q", 2, func(ctx context.Context, m *client.Message) error {
			if m.Key != "dead" {
				return healthy.run(m)
			}
			time.Sleep(5 * time.Second)
			if m.Headers[api.RetryHeader] != "" {
				return nil
			}
			_, err := harness.ClientOf(a.Socket).Publish(ctx, "q", client.Message{Key: m.Key, Delay: time.Second, Headers: map[string]string{api.RetryHeader: "1"}})
			return err
		})
		for i := range 60 {
			a.Publish("q", "", api.HeaderKey, "healthy")
			if healthy.sent++; i < 4 {
				a.Publish("q", "", api.HeaderKey, "dead")
			}
			time.Sleep(time.Second)
		}
		healthy.wantAll(t)
	})
}

func TestMailsStartBesideTheirTenantsBackupEvenAfterARestart(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f, healthy := startHangingFleetWith(t, 1, starterQueue(t)), new(promptness)
		a := f.agent()
		runWorker(t, a, "q", 2, func(_ context.Context, m *client.Message) error {
			if m.Kind == "backup" {
				<-t.Context().Done()
				return nil
			}
			return healthy.run(m)
		})
		send := func(headers ...string) {
			a.Publish("q", "", headers...)
			healthy.sent++
			healthy.wantAll(t)
		}
		send(api.HeaderKey, "acme")
		a.Publish("q", "", api.HeaderKind, "backup")
		send(api.HeaderKind, "mail")
		a.Kill()
		f.settings[0].Dir = a.Dir
		a = harness.StartAgent(t, f.settings[0])
		time.Sleep(10 * time.Second)
		a.Publish("q", "", api.HeaderKind, "mail") // the new leader reads the backup when it holds this job
		time.Sleep(3 * time.Second)
		harness.Equal(t, "the waiting jobs", a.Queue("q").Waiting, 0)
	})
}

// Each queue once counted the other's slots as free, so neither held the tenant.
func TestSlowJobsInTwoQueuesOfAWorkerLeaveTheSpareSlot(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a, healthy := startHangingFleetWith(t, 1, twoStarterQueues(t)).agent(), new(promptness)
		var finished atomic.Int64
		runWorker(t, a, "queues:other,q", 8, func(_ context.Context, m *client.Message) error {
			if m.Key != "0" {
				return healthy.run(m)
			}
			time.Sleep(18 * time.Second)
			finished.Add(1)
			return nil
		})
		for second := range 90 {
			for tenant := range 6 {
				a.Publish([]string{"q", "other"}[(second+tenant)%2], "", api.HeaderKey, fmt.Sprint(tenant))
			}
			healthy.sent += 5
			time.Sleep(time.Second)
		}
		healthy.wantAll(t)
		if finished.Load() < 25 {
			t.Errorf("only %d slow jobs have finished, although seven slots are theirs", finished.Load())
		}
	})
}
