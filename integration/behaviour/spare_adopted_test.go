//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAdoptedJobsUseNoSlotOfAnotherWorker(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleet(t, 1)
		f.startWorker(f.agents[0], 8)
		f.publishBusy(100, "")
		time.Sleep(time.Second)
		f.agents[0].Kill()
		settings := f.settings[0]
		settings.Dir = f.agents[0].Dir
		a := harness.StartAgent(t, settings)
		time.Sleep(time.Minute)
		a.Publish("q", "", "Fairlead-Key", "quiet")
		f.startWorker(a, 8)
		time.Sleep(time.Minute)
		f.wantServed("beside adopted jobs", a, 15)
	})
}
