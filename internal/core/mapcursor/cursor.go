// Package mapcursor iterates over a map in several steps, so that a large map does not block a leader's goroutine.
package mapcursor

import "reflect"

// Cursor iterates over the keys of a map, and can be paused and resumed. Unlike [iter.Pull], it needs no cleanup.
//
// The map is allowed to change between calls, with the same effects as in a range loop. A key that is present
// throughout is returned exactly once. A key that is added in the meantime might or might not be returned. The order is
// arbitrary.
type Cursor[K comparable] struct {
	at  *reflect.MapIter // nil at the end
	key K
}

// Over returns a cursor over the keys of m, positioned before the first key.
func Over[K comparable, V any](m map[K]V) *Cursor[K] {
	return &Cursor[K]{at: reflect.ValueOf(m).MapRange()}
}

// Next returns the next key. ok is false once all keys have been returned.
func (c *Cursor[K]) Next() (key K, ok bool) {
	if c.at == nil || !c.at.Next() {
		c.at = nil
		return key, false
	}
	reflect.ValueOf(&c.key).Elem().SetIterKey(c.at)
	return c.key, true
}
