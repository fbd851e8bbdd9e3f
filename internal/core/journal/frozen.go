package journal

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/core/mapcursor"
)

// frozenMap iterates over the contents that a map had when a snapshot began, while the map keeps changing. It copies an
// entry only when that entry is about to change.
//
// In a large map, an entry that changes after it was visited is yielded a second time, with the same old value. The
// duplicate is harmless, because every version of Fairlead decodes these entries into a map.
type frozenMap[K cmp.Ordered, V any] struct {
	live    map[K]V
	before  map[K]*V             // old values of the changed keys; nil if the key was absent
	cursor  *mapcursor.Cursor[K] // iterates over a large map; nil once it is done
	pending []K                  // keys to visit after the cursor: those it may have missed, or all keys of a small map
}

// freeze starts an iteration over the current contents of the given map, which is allowed to change afterwards. A small
// map is visited in key order.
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

// preserve saves the current value of key, and must be called before the key is set or deleted in the live map. An
// entry that is deleted without this call may be left out of the snapshot.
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

// next visits one key, and returns the value that it had when the snapshot began. ok is false if this call has no entry
// to return. That does not mean that the iteration is over: check frozenMap.done for that.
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
