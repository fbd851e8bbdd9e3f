package backuphold

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAHoldLastsUntilEveryBackupHasEndedOrFallenSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Holds
		for i, step := range []struct {
			key      string // "" notes nothing
			released bool
			wait     time.Duration
			active   bool
		}{
			{"a", true, 0, false},
			{"a", false, Life - 1, true},
			{"a", false, Life - 1, true},
			{"", false, 1, false},
			{"a", false, 0, true},
			{"b", false, 0, true},
			{"b", true, 0, true},
			{"a", true, 0, false},
		} {
			if step.key != "" {
				h.Note(step.key, step.released)
			}
			time.Sleep(step.wait)
			if h.Active() != step.active {
				t.Errorf("step %d: active is %t", i, !step.active)
			}
		}
	})
}
