package spare

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
)

func TestRemediesNameOnlyWhatWouldChangeSomething(t *testing.T) {
	both := config.FairShare{Enabled: true, SpareSlots: true, SlowStart: true}
	plans := map[string]config.Plan{"capped": {InFlight: 2}}
	for want, def := range map[string]config.Queue{
		"set fair_share: {spare_slots: true, slow_start: true} or a timeout, or limit the tenant with a plan's in_flight": {},
		"set a timeout": {FairShare: both, Plans: plans},
		"limit the tenant with a plan's in_flight": {FairShare: both, Timeout: time.Minute},
	} {
		if got := Remedies(&def, "capped"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, def := range []config.Queue{{FairShare: both, Timeout: time.Minute, Plans: plans}, {SingleActiveConsumer: true, Timeout: time.Minute}} {
		if got := Remedies(&def, "capped"); got != "" {
			t.Errorf("got %q, although everything is set", got)
		}
	}
}
