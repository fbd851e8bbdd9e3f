package queue

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestEachLossQuartersTheSuspectsOnAWorker(t *testing.T) {
	const slots = 64
	for risk, want := range map[Risk]int{{}: slots, {journal.Suspect, 2}: 16, {journal.Suspect, 3}: 4, {journal.Alone, 4}: 1} {
		worker, joined := Company{Slots: slots}, 0
		for range slots {
			if worker.Join(risk) {
				joined++
			}
		}
		if joined != want || worker.Jobs != want {
			t.Errorf("%d jobs with %+v run together, want %d", joined, risk, want)
		}
		if worker.Join(Risk{}) == (risk.Isolation == journal.Alone) {
			t.Errorf("beside %+v, an ordinary job leaves the worker as %+v", risk, worker)
		}
	}
}
