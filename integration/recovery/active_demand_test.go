//go:build long

package recovery

import (
	"context"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// crashLoop has an app at an agent that pulls, gets a message, dies with it, and is back after a pause; until stop.
func (m *member) crashLoop(life, pause time.Duration) (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			var app *worker
			died := make(chan struct{}, 1)
			app = startWorker(m.Agent, m.log, workerOptions{name: "crashes", handle: func(ctx context.Context, _ api.Delivery) api.Settlement {
				select {
				case <-time.After(life):
				case <-ctx.Done():
				}
				died <- struct{}{}
				<-ctx.Done()
				return api.Settlement{}
			}})
			select {
			case <-died:
			case <-time.After(time.Second): // it dies also when there is nothing for it
			case <-quit:
				app.crash()
				return
			}
			app.crash()
			select {
			case <-time.After(pause):
			case <-quit:
				return
			}
		}
	}()
	stop = func() {
		select {
		case <-quit:
		default:
			close(quit)
		}
		<-done
	}
	m.t.Cleanup(stop)
	return stop
}

// The active app dies again and again beside an agent that is well: the standby with an app is active within 6 s.
func TestAnAppThatCrashesInALoopLosesTheLease(t *testing.T) {
	harness.Slow(t)
	for _, c := range []struct {
		name        string
		life, pause time.Duration
	}{
		{"fast", 0, 300 * time.Millisecond},
		{"slow", 500 * time.Millisecond, 2 * time.Second},
		{"slower than demand lasts", 100 * time.Millisecond, 5500 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) {
				if c.name != "fast" {
					harness.Slow(t)
				}
				server, log := harness.StartNATS(t), newHistory()
				more := ", retry: {max_attempts: 0}"
				a := join(t, log, calmSettings(server, "a", more, ", consumer_priority: 5"), workerOptions{})
				b := join(t, log, calmSettings(server, "b", more, ""), workerOptions{})
				harness.Eventually(t, "the one with the higher priority holds the lease", harness.Timeout, func() bool { return holdsLease(a.Agent) })
				awaitRoles(t, a, b)
				a.app.crash()
				a.crashLoop(c.life, c.pause)
				publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(50, "m")...)
				began := log.now()
				next := b.awaitHandover(began)
				if took := next.Got - began; took > harness.TimeLimit(6*time.Second+500*time.Millisecond) {
					t.Errorf("the standby was active after %v", took)
				} else {
					t.Logf("the standby was active after %v", took)
				}
				harness.Eventually(t, "everything is handled", harness.Timeout, func() bool { return countHandovers(log, "m00049") > 0 })
			})
		})
	}
}

// When both apps crash there is still somebody.
func TestTwoAppsThatCrashAreNotNobody(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server, log := harness.StartNATS(t), newHistory()
		more := ", retry: {max_attempts: 0}"
		a := join(t, log, calmSettings(server, "a", more, ""), workerOptions{})
		b := join(t, log, calmSettings(server, "b", more, ""), workerOptions{})
		awaitRoles(t, a, b)
		for _, m := range []*member{a, b} {
			m.app.crash()
			m.crashLoop(50*time.Millisecond, 300*time.Millisecond)
		}
		publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", "m")
		from := log.now()
		harness.Eventually(t, "it is tried ten times", harness.Timeout, func() bool { return countHandovers(log, "m") >= 10 })
		if longest := log.record().silence(from, log.now()); longest > harness.TimeLimit(6*time.Second) {
			t.Errorf("nobody had it for %v", longest)
		}
		attempts := 0
		for _, h := range log.handovers() {
			if h.Attempt < attempts {
				t.Errorf("%s came after attempt %d", &h, attempts)
			}
			attempts = h.Attempt
		}
	})
}
