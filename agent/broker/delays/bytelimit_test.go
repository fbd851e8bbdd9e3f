package delays

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStallIsReportedOnlyWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Delays
		var s stall
		for _, step := range []struct {
			name     string
			after    time.Duration
			cause    error
			reported bool
		}{
			{"the first refusal", 0, errNoRoom, false},
			{"just too early", stallAfter - 1, errNoRoom, false},
			{"a lasting stall", 1, errNoRoom, true},
			{"jobs move again", time.Second, nil, false},
			{"a new refusal", time.Hour, errNoRoom, false},
		} {
			time.Sleep(step.after)
			s.cause = step.cause
			s.report(&d, "q")
			if got := d.Stalled("q"); strings.Contains(got, errNoRoom.Error()) != step.reported {
				t.Errorf("%s: the status is %q", step.name, got)
			}
		}
	})
}
