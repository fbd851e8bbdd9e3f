// Package timers keeps values until their times. It has no clock: the caller says what time it is.
package timers

import (
	"container/heap"
	"time"
)

// Heap keeps values until their times. The earliest comes first; of those for the same moment, the one that was added first. The zero
// value is empty.
type Heap[T any] struct {
	list  timerHeap[T]
	added uint64
}

type timer[T any] struct {
	at    time.Time
	n     uint64 // in the order of arrival
	value T
}

// Len is the number of values.
func (t *Heap[T]) Len() int { return len(t.list) }

// Add adds a value for a time, which may be past.
func (t *Heap[T]) Add(at time.Time, value T) {
	t.added++
	heap.Push(&t.list, timer[T]{at, t.added, value})
}

// Next is when the first one is due; the zero time is never.
func (t *Heap[T]) Next() time.Time {
	if len(t.list) == 0 {
		return time.Time{}
	}
	return t.list[0].at
}

// Take takes out the first one, if it is due at now.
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
	(*h)[last] = timer[T]{} // its value can be collected
	*h = (*h)[:last]
	return t
}
