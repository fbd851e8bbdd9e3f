package integration

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const staleAfter = 8 * time.Second

func roleSettings(server *natsServer, id string, priority int) settings {
	return settings{id: id, nats: server.url, yaml: fmt.Sprintf(`
coordination: {heartbeat_interval: 200ms, stale_after: %v}
queues: [{name: jobs, ack_wait: 1s}]
capsules: [{name: main, queues: [jobs], concurrency: 10, consumer_priority: %d}]
`, staleAfter, priority)}
}

// busy has an app work at the agent until the agent is gone. It counts what the app acked.
func (a *agent) busy() *atomic.Int64 {
	handled := new(atomic.Int64)
	go func() {
		app := a.app("main")
		for {
			got, err := app.tryPull(1, time.Second)
			if err != nil || app.state == api.StateDraining && len(got) == 0 {
				return
			}
			app.ack(got...)
			handled.Add(int64(len(got)))
		}
	}()
	return handled
}

func (a *agent) backsOff() bool { return a.capsule("main").Queues[0].BacksOff }

// handOut publishes n messages on via, one after the other, each when the one before was handled by any of the counters.
func handOut(t *testing.T, via *agent, n int, counters ...*atomic.Int64) {
	t.Helper()
	sum := func() (all int64) {
		for _, c := range counters {
			all += c.Load()
		}
		return all
	}
	for range n {
		before := sum()
		via.publish("jobs", "m")
		eventually(t, "the message is handled", patience, func() bool { return sum() > before })
	}
}

// The capsule with the higher consumer priority has the work; the other has it as soon as that one is gone, however it
// went, and gives it up again when it is back.
func TestTheStandbyTakesOverAndBacksOffAgain(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	primary, standby := startAgent(t, roleSettings(server, "primary", 0)), startAgent(t, roleSettings(server, "standby", -3))
	first, second := primary.busy(), standby.busy()
	standby.saysWhy("backs off", "capsule main of agent primary")
	primary.saysWhy()
	before, began := second.Load(), time.Now()
	handOut(t, standby, 200, first, second)
	// It looks every third poll interval, and each look can bring one.
	if got, looks := second.Load()-before, int64(time.Since(began)/(750*time.Millisecond))+2; got > looks {
		t.Errorf("the standby handled %d of 200 in %d looks while the primary kept pace", got, looks)
	}
	primary.stop()
	eventually(t, "the standby is at full speed after a clean stop", min(shared(time.Second), staleAfter/2), func() bool { return !standby.backsOff() })
	handOut(t, standby, 20, second)

	primary = startAgent(t, roleSettings(server, "primary", 0))
	first = primary.busy()
	eventually(t, "the standby backs off again", patience, standby.backsOff)
	eventually(t, "the primary has work again", patience, func() bool { handOut(t, standby, 1, first, second); return first.Load() > 0 })
	primary.kill()
	eventually(t, "the standby is at full speed after a kill -9", shared(staleAfter+time.Second), func() bool { return !standby.backsOff() })
	handOut(t, standby, 20, second)
}
