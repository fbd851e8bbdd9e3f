package queue

import (
	"maps"
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
)

// Control replaces the pauses and weights that operators have set. They affect only jobs that have not started. An
// operator's weight overrides the weights in the definition and in messages. Pausing a tenant has no effect if the
// definition does not track tenants separately.
//
// Check [Queue.HasListing] afterwards, because resuming a kind can reset the backlog.
func (q *Queue) Control(set api.QueueControls) {
	q.pauseKinds(set.PausedKinds)
	before, weightsBefore := q.pauses, q.weights
	q.paused, q.pauses, q.weights = set.Paused != nil, map[string]bool{}, map[string]fairshare.Weight{}
	for _, one := range set.Weights {
		q.weights[one.Key] = fairshare.Weight(math.Round(1000 * one.Weight))
	}
	for _, one := range set.PausedKeys {
		q.pauses[one.Key] = true
		q.refreshKey(one.Key)
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		q.refreshKey(key)
	}
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(weightsBefore)), slices.Sorted(maps.Keys(q.weights))) {
		if t := q.tenants[key]; t != nil && weightsBefore[key] != q.weights[key] {
			q.totals.markDirty(t)
		}
	}
}

// isKeyPaused reports whether an operator has paused the tenant. A pause counts only while the definition tracks
// tenants separately.
func (q *Queue) isKeyPaused(key string) bool { return q.pauses[key] && q.def.KeysApart() }

// refreshKey re-evaluates whether the given tenant is allowed to start jobs, and updates the scheduler. It does nothing
// if the tenant has no jobs, or if the queue does not track tenants separately.
func (q *Queue) refreshKey(key string) {
	if t := q.tenantOf(key); t != nil && q.keyed {
		q.refreshTenant(t)
	}
}
