// Package heap keeps a slice in the order of a binary min-heap. Unlike container/heap, it needs no adapter type, and does
// not box the elements. The least element is at index 0.
package heap

// Order describes one kind of heap. Its methods take the slice, so one value serves any number of heaps.
type Order[T any] struct {
	// Less reports whether a must come out before b.
	Less func(a, b T) bool
	// Moved is told the new index of each element that moves, and -1 for one that is removed. It may be nil.
	Moved func(x T, index int)
}

// Push adds x to the heap.
func (o Order[T]) Push(h *[]T, x T) {
	*h = append(*h, x)
	o.put(*h, o.up(*h, len(*h)-1, x), x)
}

// Pop removes and returns the least element. The heap must not be empty.
func (o Order[T]) Pop(h *[]T) T { return o.Remove(h, 0) }

// Remove removes and returns the element at index i.
func (o Order[T]) Remove(h *[]T, i int) T {
	list, last := *h, len(*h)-1
	x := list[i]
	list[i] = list[last]
	clear(list[last:]) // let the garbage collector free the element
	*h = list[:last]
	if i < last {
		o.Fix(*h, i)
	}
	if o.Moved != nil {
		o.Moved(x, -1)
	}
	return x
}

// Fix restores the order after the element at index i has changed.
func (o Order[T]) Fix(h []T, i int) {
	x := h[i]
	to := o.down(h, i, x)
	if to == i {
		to = o.up(h, i, x)
	}
	o.put(h, to, x)
}

// Init restores the order after any number of elements have changed.
func (o Order[T]) Init(h []T) {
	for i := len(h)/2 - 1; i >= 0; i-- {
		x := h[i]
		o.put(h, o.down(h, i, x), x)
	}
}

// up moves the gap at index i towards the root until x fits there, and returns the gap's index.
func (o Order[T]) up(h []T, i int, x T) int {
	for parent := (i - 1) / 2; i > 0 && o.Less(x, h[parent]); parent = (i - 1) / 2 {
		o.put(h, i, h[parent])
		i = parent
	}
	return i
}

// down is like up, but moves the gap towards the leaves.
func (o Order[T]) down(h []T, i int, x T) int {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && o.Less(h[child+1], h[child]) {
			child++
		}
		if !o.Less(h[child], x) {
			break
		}
		o.put(h, i, h[child])
		i = child
	}
	return i
}

func (o Order[T]) put(h []T, i int, x T) {
	h[i] = x
	if o.Moved != nil {
		o.Moved(x, i)
	}
}
