package journal

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/mapcursor"
)

// frozenMap is a table of the state as it was when a snapshot began. It copies an entry only when that is about to change.
//
// An entry of a large table that changes after it was visited comes a second time, with the same value. Every version's decoder puts
// entries into a map, so that does no harm.
type frozenMap[K cmp.Ordered, V any] struct {
	live    map[K]V
	before  map[K]*V             // of the keys that have changed; nil: there was no entry
	cursor  *mapcursor.Cursor[K] // through a large table; nil once that is done
	pending []K                  // visited after the cursor: the keys that it may have missed, or all keys of a small table
}

func freeze[K cmp.Ordered, V any](live map[K]V) *frozenMap[K, V] {
	f := &frozenMap[K, V]{live: live, before: map[K]*V{}}
	if len(live) <= maxSortedKeys {
		f.pending = slices.Sorted(maps.Keys(live))
	} else {
		f.cursor = mapcursor.Over(live)
	}
	return f
}

func (f *frozenMap[K, V]) done() bool { return f.cursor == nil && len(f.pending) == 0 }

// preserve must be called before a key is set or deleted. An entry that is deleted without it is left out.
func (f *frozenMap[K, V]) preserve(key K) {
	if _, changed := f.before[key]; changed || f.done() {
		return
	}
	value, there := f.live[key]
	if !there {
		f.before[key] = nil
		return
	}
	kept := value
	f.before[key] = &kept
	if f.cursor != nil {
		f.pending = append(f.pending, key)
	}
}

// next visits one key. ok is false if there is nothing to write for it.
func (f *frozenMap[K, V]) next() (key K, value V, ok bool) {
	if f.cursor != nil {
		if key, ok = f.cursor.Next(); !ok {
			f.cursor = nil
		}
		_, changed := f.before[key]
		return key, f.live[key], ok && !changed
	}
	key, f.pending = f.pending[0], f.pending[1:]
	if kept, changed := f.before[key]; !changed {
		value, ok = f.live[key]
	} else if kept != nil {
		value, ok = *kept, true
	}
	return key, value, ok
}
