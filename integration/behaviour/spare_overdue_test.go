//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// In each case, four handlers of a worker with eight slots go on although their jobs have ended. The busy tenant may
// then take three more slots: a fourth would be invented, and with two a slot would be taken away twice.
func TestHandlersThatOutliveTheirJobsUseTheirSlots(t *testing.T) {
	cancel := func(f *hangingFleet) {
		if _, err := harness.ClientOf(f.agents[0].Admin).Cancel(f.Context(), "q", api.CancelRequest{Key: new("busy")}); err != nil {
			f.Fatal(err)
		}
	}
	restart := func(f *hangingFleet) {
		f.agents[0].Kill()
		settings := f.settings[0]
		settings.Dir = f.agents[0].Dir
		f.agents[0] = harness.StartAgent(f.T, settings)
	}
	for name, end := range map[string]func(*hangingFleet){
		"just cancelled":          cancel,
		"cancelled, lease over":   func(f *hangingFleet) { cancel(f); time.Sleep(5 * time.Minute) },
		"cancelled, then restart": func(f *hangingFleet) { cancel(f); time.Sleep(time.Second); restart(f); time.Sleep(time.Minute) },
		"adopted":                 func(f *hangingFleet) { restart(f); time.Sleep(time.Minute) },
		"adopted, then cancelled": func(f *hangingFleet) { restart(f); time.Sleep(time.Minute); cancel(f); time.Sleep(5 * time.Minute) },
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := &hangingFleet{sharedQueue: startShared(t, harness.StartNATS(t).URL, 1, "queues: [{name: q, fair_share: {enabled: true, spare_slots: true}}]\n")}
			f.startWorker(f.agents[0], 8)
			f.publishBusy(4, "")
			f.wantServed("at first", f.agents[0], 4)
			end(f)
			f.wantServed("after their jobs' end", f.agents[0], 4)
			f.publishBusy(100, "")
			f.wantServed("after another burst", f.agents[0], 7)
		})
	}
}
