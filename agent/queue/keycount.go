package queue

import (
	"strings"

	"github.com/fairlead/fairlead/agent/internal/jobs"
)

// keyCount is the jobs of each key in a queue that does not tell tenants apart, and so has no shares to ask.
type keyCount struct {
	byKey  map[string]*countedKey
	bySize ranking[*countedKey]
}

// tally is a key's jobs, or a change to them.
type tally struct{ waiting, inFlight, later int }

// add counts jobs in a state of the table.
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

func (c *keyCount) add(key string, change tally) {
	k := c.byKey[key]
	if k == nil {
		k = &countedKey{key: strings.Clone(key)} // the original may be a slice of a message's headers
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
