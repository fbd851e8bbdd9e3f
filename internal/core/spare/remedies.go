package spare

import (
	"strings"

	"github.com/fairlead/fairlead/config"
)

// Remedies tells an operator what helps against a tenant whose slow jobs hold the slots. It names only the settings that
// are off, and returns "" if there is none. plan is the name of that tenant's plan.
func Remedies(def *config.Queue, plan string) string {
	var settings, steps []string
	switch {
	case !def.KeepsSpareSlots():
		settings = append(settings, "fair_share: {spare_slots: true, slow_start: true}")
	case !def.StartsSlowly():
		settings = append(settings, "fair_share: {slow_start: true}")
	}
	if def.SingleActiveConsumer { // there is only one slot
		settings = nil
	}
	if def.Timeout == 0 {
		settings = append(settings, "a timeout")
	}
	if len(settings) > 0 {
		steps = append(steps, "set "+strings.Join(settings, " or "))
	}
	if def.Plans[plan].InFlight == 0 && def.ConcurrencyPerKey == 0 && !def.OrderedKeys && !def.SingleActiveConsumer {
		steps = append(steps, "limit the tenant with a plan's in_flight")
	}
	return strings.Join(steps, ", or ")
}
