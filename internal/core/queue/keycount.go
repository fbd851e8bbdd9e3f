package queue

import (
	"strings"

	"github.com/fairlead/fairlead/internal/core/jobs"
)

// keyCount counts the jobs of each tenant for status reports, in a queue whose scheduler does not track tenants
// separately.
type keyCount struct {
	byKey  map[string]*countedKey
	bySize ranking[*countedKey]
}

// tally holds a tenant's job counts by state, or a change to those counts.
type tally struct{ waiting, inFlight, later int }

// add adds n to the count for the given job state. It ignores the states of finished jobs and of jobs that are still in
// the backlog.
func (t *tally) add(state jobs.State, n int) {
	switch {
	case state == jobs.Ready:
		t.waiting += n
	case state.HasSlot():
		t.inFlight += n
	case state == jobs.BackingOff || state == jobs.GivenUp:
		t.later += n
	}
}

type countedKey struct {
	key string
	tally
	rank rank
}

func (k *countedKey) name() string     { return k.key }
func (k *countedKey) rankIn(int) *rank { return &k.rank }

// add adds the given change to a tenant's job counts, and updates the tenant's position in the ranking by size. It
// forgets a tenant whose counts are all zero.
func (c *keyCount) add(key string, change tally) {
	k := c.byKey[key]
	if k == nil {
		k = &countedKey{key: strings.Clone(key)} // do not retain the message headers that key may point into
		c.byKey[k.key] = k
	}
	k.waiting += change.waiting
	k.inFlight += change.inFlight
	k.later += change.later
	c.bySize.set(k, int64(k.waiting+k.inFlight+k.later))
	if k.tally == (tally{}) {
		delete(c.byKey, key)
	}
}
