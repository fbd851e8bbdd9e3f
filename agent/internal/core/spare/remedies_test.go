package spare

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
)

func TestRemediesNameOnlyWhatWouldChangeSomething(t *testing.T) {
	both := config.FairShare{Enabled: true, SpareSlots: true, SlowStart: true}
	plans := map[string]config.Plan{"capped": {InFlight: 2}}
	for want, def := range map[string]config.Queue{
		"set fair_share: {spare_slots: true, slow_start: true} or a timeout, or limit the tenant": {},
		"set a timeout. ":  {FairShare: both, Plans: plans},
		"limit the tenant": {FairShare: both, Timeout: time.Minute},
		"restart the":      {FairShare: both, Timeout: time.Minute, Plans: plans},
		"restart":          {SingleActiveConsumer: true, Timeout: time.Minute},
	} {
		if got := Remedies(&def, "capped"); !strings.HasPrefix(got, want) || !strings.Contains(got, "restart the workers") {
			t.Errorf("got %q, want %q first, and a restart", got, want)
		}
	}
}
