// Package timers provides a priority queue of values that are ordered by due time. It has no clock: the caller passes
// the current time.
package timers

import (
	"time"

	"github.com/fairlead/fairlead/internal/base/heap"
)

// Heap is a priority queue of values that are ordered by due time. Values with the same due time are returned in the
// order in which they were added. The zero value is empty.
type Heap[T any] struct {
	list  []timer[T]
	added uint64
}

type timer[T any] struct {
	at    time.Time
	n     uint64 // the insertion number, which breaks ties
	value T
}

// Len returns the number of values.
func (t *Heap[T]) Len() int { return len(t.list) }

// Add inserts a value that is due at the given time, which may be in the past.
func (t *Heap[T]) Add(at time.Time, value T) {
	t.added++
	byTime[T]().Push(&t.list, timer[T]{at, t.added, value})
}

// Next returns the earliest due time, or the zero time if the heap is empty.
func (t *Heap[T]) Next() time.Time {
	if len(t.list) == 0 {
		return time.Time{}
	}
	return t.list[0].at
}

// Take removes and returns the value with the earliest due time. ok is false if no value is due by now.
func (t *Heap[T]) Take(now time.Time) (value T, ok bool) {
	if len(t.list) == 0 || t.list[0].at.After(now) {
		return value, false
	}
	return byTime[T]().Pop(&t.list).value, true
}

func byTime[T any]() heap.Order[timer[T]] {
	return heap.Order[timer[T]]{Less: func(a, b timer[T]) bool { return a.at.Before(b.at) || a.at.Equal(b.at) && a.n < b.n }}
}
