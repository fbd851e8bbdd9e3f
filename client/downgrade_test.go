package client

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// An older agent refuses the result until nothing is left that it does not know. So each step must change something.
func TestAPauseOfMoreThanAYearBecomesAPlainSnoozeOfAYear(t *testing.T) {
	j := &job{result: api.Settlement{Result: api.Snooze, Delay: "8760h0m1s", Pause: api.PauseSleep}}
	for _, want := range []api.PauseReason{api.PauseSleep, ""} {
		if j.result = j.downgraded(); j.result.Delay != "8760h0m0s" || j.result.Pause != want || j.result.Result != api.Snooze {
			t.Fatalf("got %+v, want a snooze of a year with the pause %q", j.result, want)
		}
	}
}
