package fairshare

// heapItem is an entry of an accountHeap. It holds a copy of the sort keys, so that comparisons rarely have to load the
// accounts.
type heapItem struct {
	value   int64
	tie     uint64
	account *account
	index   *int // the account's field that stores this item's position
}

func (s *heapItem) before(o *heapItem) bool {
	switch {
	case s.value != o.value:
		return s.value < o.value
	case s.tie != o.tie:
		return s.tie < o.tie
	}
	return s.account.key < o.account.key
}

// accountHeap is a binary min-heap of tenants' accounts, ordered by value, tie and key. It avoids the indirect calls of
// package heap, because each job moves its tenant several times.
type accountHeap []heapItem

func (h *accountHeap) push(s heapItem) {
	*h = append(*h, s)
	h.sift(len(*h)-1, s)
}

func (h *accountHeap) remove(i int) {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = heapItem{}
	*h = (*h)[:last]
	if i < last {
		h.sift(i, s)
	}
}

// fix sets the sort keys of the item at position i, and restores the heap order.
func (h accountHeap) fix(i int, value int64, tie uint64) {
	if s := h[i]; s.value != value || s.tie != tie {
		s.value, s.tie = value, tie
		h.sift(i, s)
	}
}

// sift inserts s at the vacant position i, and moves it up or down until the heap order holds.
func (h accountHeap) sift(i int, s heapItem) {
	for parent := (i - 1) / 2; i > 0 && s.before(&h[parent]); parent = (i - 1) / 2 {
		h.put(i, h[parent])
		i = parent
	}
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].before(&h[child]) {
			child++
		}
		if !h[child].before(&s) {
			break
		}
		h.put(i, h[child])
		i = child
	}
	h.put(i, s)
}

func (h accountHeap) put(i int, s heapItem) {
	h[i] = s
	*s.index = i
}
