package fairshare

import (
	"container/heap"
)

// turnStride is what a turn of the smallest weight costs; a turn of weight w costs cost/w. The weights that people write divide it, so their
// passes are exact. Of any other weight a billion turns are less than one turn off.
const turnStride = 1_441_440_000_000_000

const (
	// maxDebts is how many keys without work are remembered with their debts. Where each message has a key of its own and the backlog
	// never ends, debts would pile up without end. Beyond the bound the smallest debt is forgiven: one turn.
	maxDebts = 1 << 16

	// rebaseAbove is the pass at which the origin moves up, long before the end of the numbers.
	rebaseAbove = 1 << 62
)

// Picker decides whose turn it is among the keys of one priority level. See the package comment for the rules.
//
// A Picker is a value without a clock, a lock or a goroutine: the same calls give the same turns. One goroutine owns it. The zero value
// is ready. Do not copy it once it is in use.
type Picker struct {
	keys    map[string]*entry
	active  entryHeap // have work
	debtors entryHeap // have no work, and are in debt
	virtual uint64    // the pass at which the latest turn began
	contest uint64    // changes whenever a key is charged a cost while no other key has work
}

// entry is what a Picker knows of a key. It is in one of the two heaps.
type entry struct {
	key    string
	pass   uint64
	order  uint64
	active bool
	index  int // in its heap
}

// Wake says that a key has work, and where its next message stands in the order of arrival: of keys with equal passes the one with the
// lowest number is next. A key that had no work starts at its own pass or at virtual time, whichever is later.
func (p *Picker) Wake(key string, order uint64) {
	e := p.keys[key]
	switch {
	case e == nil:
		e = &entry{key: key}
		if p.keys == nil {
			p.keys = map[string]*entry{}
		}
		p.keys[key] = e
	case e.active:
		if e.order != order {
			e.order = order
			heap.Fix(&p.active, e.index)
		}
		return
	default:
		heap.Remove(&p.debtors, e.index)
	}
	e.pass, e.order, e.active = max(e.pass, p.virtual), order, true
	heap.Push(&p.active, e)
}

// Sleep says that a key has no work. Its debt is remembered until virtual time has passed it.
func (p *Picker) Sleep(key string) {
	e := p.keys[key]
	if e == nil || !e.active {
		return
	}
	heap.Remove(&p.active, e.index)
	e.active = false
	heap.Push(&p.debtors, e)
	p.dropDebts()
}

// Waiting returns the number of keys that have work.
func (p *Picker) Waiting() int { return len(p.active) }

// Next returns the key whose turn it is. It returns false when no key has work.
func (p *Picker) Next() (key string, ok bool) {
	if len(p.active) == 0 {
		return "", false
	}
	return p.active[0].key, true
}

// Serve gives the next key its turn, and charges it for a message of this weight. An invalid weight counts as [One], and [Free] as nothing. It does nothing
// when no key has work.
func (p *Picker) Serve(w Weight) {
	if key, ok := p.Next(); ok {
		p.Charge(key, w)
	}
}

// dropDebts drops the debts that virtual time has passed, and those beyond the bound. When no key has work, it drops all of them: nobody
// waits to whom they are owed.
func (p *Picker) dropDebts() {
	over := len(p.active) == 0
	for len(p.debtors) > 0 && (over || p.debtors[0].pass <= p.virtual || len(p.debtors) > maxDebts) {
		delete(p.keys, p.debtors[0].key)
		heap.Pop(&p.debtors)
	}
}

// rebase moves the origin up to virtual time. Only a refund can have left a pass behind it, and that ends here.
func (p *Picker) rebase() {
	for _, e := range p.keys {
		e.pass -= min(e.pass, p.virtual)
	}
	heap.Init(&p.active)
	p.virtual = 0
}

// entryHeap is a heap. Its order is total, so that neither its shape nor the history of insertions decides who is next.
type entryHeap []*entry

func (h entryHeap) Len() int { return len(h) }

func (h entryHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	switch {
	case a.pass != b.pass:
		return a.pass < b.pass
	case a.order != b.order:
		return a.order < b.order
	}
	return a.key < b.key
}

func (h entryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *entryHeap) Push(x any) {
	e := x.(*entry)
	e.index = len(*h)
	*h = append(*h, e)
}

func (h *entryHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}
