//go:build long

package recovery

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const staleAfter = 8 * time.Second

func roleSettings(server *harness.NATSServer, id string, priority int) harness.Settings {
	return harness.Settings{ID: id, NATS: server.URL, YAML: fmt.Sprintf(`
coordination: {heartbeat_interval: 200ms, stale_after: %v}
queues: [{name: jobs, ack_wait: 1s}]
capsules: [{name: main, queues: [jobs], concurrency: 10, consumer_priority: %d}]
`, staleAfter, priority)}
}

// startCountingWorker has an app work at the agent until the agent is gone. It counts what the app acked.
func startCountingWorker(a *harness.Agent) *atomic.Int64 {
	handled := new(atomic.Int64)
	go func() {
		app := a.App("main")
		for {
			got, err := app.TryPull(1, time.Second)
			if err != nil || app.State == api.StateDraining && len(got) == 0 {
				return
			}
			app.Ack(got...)
			handled.Add(int64(len(got)))
		}
	}()
	return handled
}

func isBackingOff(a *harness.Agent) bool { return a.Capsule("main").Queues[0].BacksOff }

// publishOneByOne publishes n messages on via, one after the other, each when the one before was handled by any of the counters.
func publishOneByOne(t *testing.T, via *harness.Agent, n int, counters ...*atomic.Int64) {
	t.Helper()
	sum := func() (all int64) {
		for _, c := range counters {
			all += c.Load()
		}
		return all
	}
	for range n {
		before := sum()
		via.Publish("jobs", "m")
		harness.Eventually(t, "the message is handled", harness.Timeout, func() bool { return sum() > before })
	}
}

// The capsule with the higher consumer priority has the work; the other has it as soon as that one is gone, however it
// went, and gives it up again when it is back.
func TestTheStandbyTakesOverAndBacksOffAgain(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	primary, standby := harness.StartAgent(t, roleSettings(server, "primary", 0)), harness.StartAgent(t, roleSettings(server, "standby", -3))
	first, second := startCountingWorker(primary), startCountingWorker(standby)
	standby.AwaitIdleReason("backs off", "capsule main of agent primary")
	primary.AwaitIdleReason()
	before, began := second.Load(), time.Now()
	publishOneByOne(t, standby, 200, first, second)
	// It looks every third poll interval, and each look can bring one.
	if got, looks := second.Load()-before, int64(time.Since(began)/(750*time.Millisecond))+2; got > looks {
		t.Errorf("the standby handled %d of 200 in %d looks while the primary kept pace", got, looks)
	}
	primary.Stop()
	harness.Eventually(t, "the standby is at full speed after a clean stop", min(harness.TimeLimit(time.Second), staleAfter/2), func() bool { return !isBackingOff(standby) })
	publishOneByOne(t, standby, 20, second)

	primary = harness.StartAgent(t, roleSettings(server, "primary", 0))
	first = startCountingWorker(primary)
	harness.Eventually(t, "the standby backs off again", harness.Timeout, func() bool { return isBackingOff(standby) })
	harness.Eventually(t, "the primary has work again", harness.Timeout, func() bool { publishOneByOne(t, standby, 1, first, second); return first.Load() > 0 })
	primary.Kill()
	harness.Eventually(t, "the standby is at full speed after a kill -9", harness.TimeLimit(staleAfter+time.Second), func() bool { return !isBackingOff(standby) })
	publishOneByOne(t, standby, 20, second)
}
