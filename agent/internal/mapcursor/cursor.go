// Package mapcursor walks through a map in several steps, so that a large one does not hold up a leader.
package mapcursor

import "reflect"

// Cursor is a range loop over a map that can be left and resumed. Unlike [iter.Pull], it may simply be abandoned.
//
// The map may change between calls, under the rules of a range loop: a key that is there all the time comes exactly once, and one
// that is added meanwhile may come or not. The order is arbitrary.
type Cursor[K comparable] struct {
	at  *reflect.MapIter // nil at the end
	key K
}

// Over returns a cursor before the first key of a map.
func Over[K comparable, V any](m map[K]V) *Cursor[K] {
	return &Cursor[K]{at: reflect.ValueOf(m).MapRange()}
}

// Next returns the next key, or false from the end on.
func (c *Cursor[K]) Next() (key K, ok bool) {
	if c.at == nil || !c.at.Next() {
		c.at = nil
		return key, false
	}
	reflect.ValueOf(&c.key).Elem().SetIterKey(c.at)
	return c.key, true
}
