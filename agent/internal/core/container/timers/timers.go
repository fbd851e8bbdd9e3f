// Package timers provides a priority queue of values that are ordered by due time. It has no clock: the caller passes
// the current time.
package timers

import (
	"container/heap"
	"time"
)

// Heap is a priority queue of values that are ordered by due time. Values with the same due time are returned in the
// order in which they were added. The zero value is empty.
type Heap[T any] struct {
	list  timerHeap[T]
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
	heap.Push(&t.list, timer[T]{at, t.added, value})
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
	return heap.Pop(&t.list).(timer[T]).value, true
}

type timerHeap[T any] []timer[T]

func (h timerHeap[T]) Len() int { return len(h) }
func (h timerHeap[T]) Less(i, j int) bool {
	return h[i].at.Before(h[j].at) || h[i].at.Equal(h[j].at) && h[i].n < h[j].n
}
func (h timerHeap[T]) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *timerHeap[T]) Push(x any)   { *h = append(*h, x.(timer[T])) }
func (h *timerHeap[T]) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last] = timer[T]{} // let the garbage collector free the value
	*h = (*h)[:last]
	return t
}
