//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// hangingFleet runs one configuration on several agents. The jobs of the tenant "busy" hang until their worker stops.
type hangingFleet struct {
	*sharedQueue
	server  *harness.NATSServer
	workers harness.HangingWorkers
}

// startHangingFleet starts agents with the queue from init, but without the slow start.
func startHangingFleet(t *testing.T, agents int) *hangingFleet {
	return startHangingFleetWith(t, agents, starterQueue(t, "slow_start: true, ", ""))
}

func startHangingFleetWith(t *testing.T, agents int, yaml string) *hangingFleet {
	server := harness.StartNATS(t)
	return &hangingFleet{
		sharedQueue: startShared(t, server.URL, agents, yaml),
		server:      server,
		workers:     harness.HangingWorkers{QuietTime: 100 * time.Millisecond, StopTime: time.Second},
	}
}

func (f *hangingFleet) startWorker(a *harness.Agent, slots int) (stop func()) {
	return f.workers.Start(f.T, a, slots)
}

// wantServed checks how many jobs hang, and that a quiet tenant's job runs beside them within a second.
func (f *hangingFleet) wantServed(when string, a *harness.Agent, hanging int64) {
	f.Helper()
	time.Sleep(3 * time.Second)
	harness.Equal(f.T, "the hanging jobs "+when, f.workers.Hanging.Load(), hanging)
	before := f.workers.QuietRuns.Load()
	a.Publish("q", "", api.HeaderKey, "quiet")
	time.Sleep(time.Second)
	harness.Equal(f.T, "the quiet tenant's runs "+when, f.workers.QuietRuns.Load()-before, 1)
}

func TestAHangingTenantStopsNobodyWhileTheFleetChanges(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleet(t, 4)
		var stops []func()
		for _, a := range f.agents[:3] {
			stops = append(stops, f.startWorker(a, 4))
		}
		f.wantServed("at first", f.agents[0], 0)
		f.publishBusy(100, "")
		f.wantServed("after the burst", f.agents[0], 11)
		status := f.agents[1].Queue("q")
		harness.Equal(t, "the reason", status.HeldBack[0].Because, api.HeldBySpareSlots)
		harness.Equal(t, "the runnable jobs", status.Runnable, 89)
		harness.Equal(t, "the warnings", fmt.Sprint(status.Warnings), "[]")
		for i, stop := range stops { // a rolling deploy, which also replaces the leader
			f.startWorker(f.agents[(i+3)%4], 4)
			f.wantServed("beside a new worker", f.agents[i], 15)
			stop()
			f.agents[i].Stop()
			f.agents[i] = harness.StartAgent(t, f.settings[i])
		}
	})
}

func TestAHangingTenantStopsNobodyAfterARestart(t *testing.T) {
	for name, end := range map[string]func(*harness.Agent){"stop": (*harness.Agent).Stop, "kill": func(a *harness.Agent) { a.Kill() }} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startHangingFleet(t, 1)
			stop := f.startWorker(f.agents[0], 8)
			f.wantServed("at first", f.agents[0], 0)
			f.publishBusy(100, "")
			f.wantServed("after the burst", f.agents[0], 7)
			stop()
			time.Sleep(time.Minute) // the quiet tenant's jobs leave the stream
			end(f.agents[0])
			a := harness.StartAgent(t, f.settings[0])
			f.startWorker(a, 8)
			f.wantServed("after the restart", a, 7)
		})
	}
}

func TestALoneTenantFillsEverySlot(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleet(t, 2)
		f.publishBusy(100, "")
		f.startWorker(f.agents[0], 4)
		f.startWorker(f.agents[1], 4)
		time.Sleep(time.Second)
		harness.Equal(t, "the running jobs", f.workers.Hanging.Load(), 8)
	})
}

func TestAStandbyRunsTheJobsThatLeaveSlotsFree(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleet(t, 1)
		standby := f.settings[0]
		standby.ID, standby.YAML = "standby", strings.Replace(standby.YAML, "concurrency: 100", "concurrency: 100, consumer_priority: -1", 1)
		f.startWorker(f.agents[0], 4)
		f.wantServed("at first", f.agents[0], 0)
		f.startWorker(harness.StartAgent(t, standby), 4)
		time.Sleep(time.Minute)
		f.publishBusy(100, "")
		f.wantServed("after the burst", f.agents[0], 3+4)
	})
}
