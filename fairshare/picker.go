package fairshare

import (
	"github.com/fairlead/fairlead/internal/base/heap"
)

// turnStride is how far one turn advances a tenant's pass at the smallest weight. At weight w, a turn advances it by
// turnStride/w. Common weights divide turnStride exactly. With any other weight, the rounding error after a billion
// turns is less than one turn.
const turnStride = 1_441_440_000_000_000

const (
	// maxDebts limits how many idle tenants a picker remembers because their pass is ahead of virtual time. Without a
	// limit, these entries would grow for ever if every job had a new tenant and the backlog never emptied. Above the
	// limit, the smallest debt is forgiven, so that tenant gains one turn.
	maxDebts = 1 << 16

	// rebaseAbove is the virtual time at which all passes are shifted back towards zero, long before they can overflow.
	rebaseAbove = 1 << 62
)

// Picker picks the next tenant within one priority level, by weighted fair share. See the package comment for the
// rules.
//
// A Picker is deterministic, and has no clock, lock or goroutine. It is not safe for concurrent use. The zero value is
// ready to use, and must not be copied after first use.
type Picker struct {
	keys    map[string]*entry
	active  entryHeap // tenants with waiting jobs
	debtors entryHeap // idle tenants whose pass is ahead of virtual time
	skipped []*entry  // suspended tenants
	virtual uint64    // virtual time: the pass at which the latest turn began
	contest uint64    // incremented when a tenant is charged a cost while no other tenant waits
}

// entry is a tenant's state in a Picker. It is in the active heap, the debtors heap, or the list of suspended tenants.
type entry struct {
	key     string
	pass    uint64
	order   uint64
	active  bool
	skipped bool
	index   int // the position in its heap or list
}

// Wake marks the tenant key as having waiting jobs. order is the arrival number of its next job: among tenants with
// equal passes, the lowest number goes first. A tenant that was idle resumes at its own pass or at virtual time,
// whichever is later.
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
			byPass.Fix(p.active, e.index)
		}
		return
	case e.skipped:
		p.unskip(e)
	default:
		byPass.Remove(&p.debtors, e.index)
	}
	e.pass, e.order, e.active = max(e.pass, p.virtual), order, true
	byPass.Push(&p.active, e)
}

// Sleep marks the tenant key as having no waiting jobs. The picker remembers the tenant's pass until virtual time
// reaches it, so going idle does not reset the tenant's usage.
func (p *Picker) Sleep(key string) {
	e := p.keys[key]
	switch {
	case e != nil && e.skipped:
		p.unskip(e)
	case e != nil && e.active:
		byPass.Remove(&p.active, e.index)
	default:
		return
	}
	e.active = false
	byPass.Push(&p.debtors, e)
	p.dropDebts()
}

// Waiting returns the number of tenants that have waiting jobs.
func (p *Picker) Waiting() int { return len(p.active) }

// Knows reports whether the tenant key has waiting jobs or a debt. Any other tenant joins at virtual time.
func (p *Picker) Knows(key string) bool { return p.keys[key] != nil }

// Next returns the tenant that should be served next, without charging it. It returns false if no tenant has waiting
// jobs.
func (p *Picker) Next() (key string, ok bool) {
	if len(p.active) == 0 {
		return "", false
	}
	return p.active[0].key, true
}

// Lead returns how far the pass of the tenant key is ahead of virtual time, measured in turns at weight [One]. It is 0
// for a tenant whose turn is due. It has no meaning for a Picker that charges costs.
func (p *Picker) Lead(key string) float64 {
	e := p.keys[key]
	if e == nil || e.pass <= p.virtual {
		return 0
	}
	return float64(e.pass-p.virtual) / (turnStride / float64(One))
}

// Serve charges the tenant that [Picker.Next] returns for one job of weight w. An invalid weight counts as [One], and
// [Free] charges nothing. Serve does nothing if no tenant has waiting jobs.
func (p *Picker) Serve(w Weight) {
	if key, ok := p.Next(); ok {
		p.Charge(key, w)
	}
}

// dropDebts deletes the idle tenants whose pass virtual time has reached, and the smallest debts beyond maxDebts. If no
// tenant has waiting jobs, it deletes all idle tenants, because no tenant is left to be compensated.
func (p *Picker) dropDebts() {
	over := len(p.active) == 0
	for len(p.debtors) > 0 && (over || p.debtors[0].pass <= p.virtual || len(p.debtors) > maxDebts) {
		delete(p.keys, p.debtors[0].key)
		byPass.Pop(&p.debtors)
	}
}

// rebase subtracts virtual time from every pass and resets it to zero, to prevent overflow. A pass that a refund has
// left below virtual time becomes zero.
func (p *Picker) rebase() {
	for _, e := range p.keys {
		e.pass -= min(e.pass, p.virtual)
	}
	byPass.Init(p.active)
	p.virtual = 0
}

// entryHeap is a min-heap of tenants, ordered by pass, arrival order and key. The order is total, so the next tenant
// does not depend on the order of insertions.
type entryHeap = []*entry

var byPass = heap.Order[*entry]{
	Less: func(a, b *entry) bool {
		switch {
		case a.pass != b.pass:
			return a.pass < b.pass
		case a.order != b.order:
			return a.order < b.order
		}
		return a.key < b.key
	},
	Moved: func(x *entry, i int) { x.index = i },
}
