package queue

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

// reload tracks a change of the definition's plans while it is applied to the tenants in batches.
type reload struct {
	version uint32   // counts the changes; a tenant with a different planVersion is outdated
	pending []string // keys of the tenants that Chores has yet to visit
	// unknownPlan is true once a message has named a plan that the definition lacks. That message has to be read again
	// if plans are added.
	unknownPlan bool
}

// Reload replaces the definition like [Queue.Define], but keeps the waiting jobs and the tenants' turns if the new
// settings allow that. In that case [Queue.HasListing] stays true, and [Queue.Chores] applies the new plans to the
// tenants. No job starts under an outdated plan, because a tenant whose turn comes first gets its new plan at once.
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

// sameLayout reports whether two definitions sort messages into the same levels and tenants, and interpret their
// headers alike, so that the backlog can be kept. It lists the settings that may differ. A setting that is added later
// therefore causes a rebuild, which is always safe.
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

// applyReload applies the current plans to t if t has outdated ones, and reports whether it did. t may be nil.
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
