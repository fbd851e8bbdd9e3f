package harness

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
)

// HangingWorkers counts the jobs of Go workers in which those of tenants named "busy…" hang until their worker stops.
type HangingWorkers struct {
	Capsule   string        // the default is "q"
	QuietTime time.Duration // how long another tenant's job takes
	StopTime  time.Duration // how long a hanging job lasts after its worker has stopped pulling

	Hanging   atomic.Int64 // the jobs that hang now
	QuietRuns atomic.Int64 // the finished jobs of other tenants
}

// Start starts a worker at an agent. The returned function stops it, and waits for that.
func (w *HangingWorkers) Start(t *testing.T, a *Agent, slots int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	handler := func(_ context.Context, m *client.Message) error {
		if !strings.HasPrefix(m.Key, "busy") {
			time.Sleep(w.QuietTime)
			w.QuietRuns.Add(1)
			return nil
		}
		w.Hanging.Add(1)
		defer w.Hanging.Add(-1)
		<-ctx.Done()
		time.Sleep(w.StopTime)
		return client.RetryAfter(0, ctx.Err())
	}
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = ClientOf(a.Socket).Work(ctx, cmp.Or(w.Capsule, "q"), slots, handler, client.Logger(slog.New(slog.DiscardHandler))) // it ends with ctx
	})
	stop = func() { cancel(); worker.Wait() }
	t.Cleanup(stop)
	return stop
}
