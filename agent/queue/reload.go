package queue

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

// reload is the state of a change of plans that is being applied to the tenants in steps.
type reload struct {
	version uint32   // counts such changes; a tenant with another number has yet to follow
	pending []string // keys of the tenants that Chores has yet to visit
	// unknownPlan is true once a message has named a plan that the definition lacks. That message has to be read again if plans are added.
	unknownPlan bool
}

// Reload changes the definition like [Queue.Define], but keeps the waiting messages and the tenants' turns if the new settings allow
// that. [Queue.HasListing] then stays true, and [Queue.Chores] applies new plans to the tenants. No job starts under an outdated plan.
func (q *Queue) Reload(now time.Time, def config.Queue) {
	q.advance(now)
	before := q.def
	q.def = def
	if !sameLayout(&before, &def) || q.keyed != q.needsKeys() || q.reload.unknownPlan && addsPlans(&before, &def) {
		q.Define(def)
		return
	}
	q.accounts.applyLimits()
	if !maps.Equal(before.Plans, def.Plans) || !maps.Equal(before.Tenants, def.Tenants) || before.ConcurrencyPerKey != def.ConcurrencyPerKey {
		q.reload.version++
		q.reload.pending = slices.Sorted(maps.Keys(q.tenants))
	}
}

// sameLayout reports whether two definitions put every message into the same line, and read its headers alike. It names the settings that
// may differ, so that a setting that is added later is on the safe side.
func sameLayout(before, after *config.Queue) bool {
	rest := *after
	rest.Revision, rest.Limits, rest.ConcurrencyPerKey = before.Revision, before.Limits, before.ConcurrencyPerKey
	rest.Plans, rest.Tenants, rest.FairShare.Weights = before.Plans, before.Tenants, before.FairShare.Weights
	rest.Retry, rest.Timeout, rest.Schedules = before.Retry, before.Timeout, before.Schedules
	return before.KeysApart() == after.KeysApart() && reflect.DeepEqual(&rest, before)
}

func addsPlans(before, after *config.Queue) bool {
	for name := range after.Plans { // order does not matter: any new name decides
		if _, known := before.Plans[name]; !known {
			return true
		}
	}
	return false
}

// applyReload applies the present plans to a tenant, and reports whether it had outdated ones.
func (q *Queue) applyReload(t *tenant) bool {
	if t == nil || t.planVersion == q.reload.version {
		return false
	}
	q.applyPlan(t)
	q.refreshTenant(t)
	return true
}

// continueReload applies the present plans to some tenants, and reports whether those were all.
func (q *Queue) continueReload() bool {
	step := q.reload.pending[:min(len(q.reload.pending), maxPerStep)]
	q.reload.pending = q.reload.pending[len(step):]
	for _, key := range step {
		q.applyReload(q.tenants[key])
	}
	if len(q.reload.pending) > 0 {
		return false
	}
	q.reload.pending = nil // this frees the array
	return true
}
