package queue

import (
	"maps"
	"math"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
)

// Control applies the pauses and weights that operators have set. They act on what waits. Weights come before those of the definition and
// of messages. The pause of a tenant has no effect where tenants are not told apart.
func (q *Queue) Control(set api.QueueControls) {
	before := q.pauses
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
}

// isKeyPaused reports whether an operator has paused a tenant. That counts only while the definition tells tenants apart.
func (q *Queue) isKeyPaused(key string) bool { return q.pauses[key] && q.def.KeysApart() }

// refreshKey looks again at a tenant that may run now, or may not any more.
func (q *Queue) refreshKey(key string) {
	if t := q.tenants[key]; t != nil && q.keyed {
		q.refreshTenant(t)
	}
}
