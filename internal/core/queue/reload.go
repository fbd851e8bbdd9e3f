package queue

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

// reload tracks the progress of applying changed plans to the tenants, which happens in batches after the queue's
// definition is reloaded.
type reload struct {
	version uint32   // counts the changes; a tenant with a different planVersion is outdated
	pending []string // keys of the tenants that Chores has yet to visit
	// unknownPlan is true once a message has named a plan that the definition lacks. That message has to be read again
	// if plans are added.
	unknownPlan bool
}

// Reload replaces the definition like [Queue.Define], but keeps the backlog and the order of the tenants' turns if the
// new settings allow that. In that case [Queue.HasListing] stays true, and [Queue.Chores] applies the new plans to the
// tenants in batches. No job starts under an outdated plan: if a tenant's turn comes before its batch, the tenant gets
// its new plan at once.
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

// sameLayout reports whether the backlog can be kept when the queue's definition changes. That requires both
// definitions to sort messages into the same levels and tenants, and to interpret their headers alike.
//
// The function names the settings that are allowed to differ, and compares all others. A change to a newly introduced
// setting therefore causes a rebuild by default, which is always safe.
func sameLayout(before, after *config.Queue) bool {
	rest := *after
	rest.Revision, rest.Limits, rest.ConcurrencyPerKey = before.Revision, before.Limits, before.ConcurrencyPerKey
	rest.Plans, rest.Tenants, rest.FairShare.Weights = before.Plans, before.Tenants, before.FairShare.Weights
	rest.Retry, rest.Timeout, rest.Schedules = before.Retry, before.Timeout, before.Schedules
	rest.FairShare.Storage = before.FairShare.Storage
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

// applyReload gives a tenant its current plan if the plans were reloaded since the tenant last got one, and reports
// whether it did. A nil tenant is ignored.
func (q *Queue) applyReload(t *tenant) bool {
	if t == nil || t.planVersion == q.reload.version {
		return false
	}
	q.applyPlan(t)
	q.refreshTenant(t)
	return true
}

// continueReload applies the current plans to the next batch of tenants after a reload, and reports whether all tenants
// are done.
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
