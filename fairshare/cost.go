package fairshare

import "container/heap"

// MaxCost is the most that one job is charged. The least is 1: a key whose jobs were free would never yield.
const MaxCost = 1_000_000_000

// costStride is the stride of a cost of 1 at the smallest weight. MaxCost of them stay below rebaseAbove.
const costStride = turnStride / 1_000_000

// Ticket is what a picker needs to know about the start of a job when the job ends. The zero value stands for a job that another picker
// started.
type Ticket struct {
	weight    Weight
	contested bool   // another key was waiting
	contest   uint64 // see Picker.contest
}

func stride(c int64, w Weight) uint64 {
	return uint64(min(max(c, 1), MaxCost)) * costStride / uint64(w.orOne())
}

// Charge charges a key one turn, like [Picker.Serve], whether it is next or not.
func (p *Picker) Charge(key string, w Weight) {
	amount := turnStride / uint64(w.orOne())
	if w == Free {
		amount = 0
	}
	p.chargeStart(key, amount)
}

// ChargeCost charges a key for the start of a job with a declared cost. Use either turns or costs with one Picker.
func (p *Picker) ChargeCost(key string, w Weight, declared int64) Ticket {
	if len(p.active) <= 1 {
		p.contest++
	}
	p.chargeStart(key, stride(declared, w))
	return Ticket{weight: w, contested: len(p.active) > 1, contest: p.contest}
}

// Correct replaces the declared cost of a job with the actual one. A refund takes a key below virtual time only if keys have competed
// ever since the job started. Otherwise a key could overstate its costs while it is alone, and spend the refund when others arrive.
func (p *Picker) Correct(key string, t Ticket, declared, actual int64) {
	paid, due := stride(declared, t.weight), stride(actual, t.weight)
	if due > paid {
		p.addToPass(key, due-paid)
		return
	}
	e := p.keys[key]
	if e == nil || t == (Ticket{}) {
		return
	}
	pass := e.pass - min(e.pass, paid-due)
	if !t.contested || t.contest != p.contest {
		pass = max(pass, min(e.pass, p.virtual))
	}
	p.setPass(e, pass)
}

// chargeStart charges a key, and moves virtual time if the turn was that key's.
func (p *Picker) chargeStart(key string, amount uint64) {
	if len(p.active) == 0 || p.active[0].key != key {
		p.addToPass(key, amount)
		return
	}
	e := p.active[0]
	p.virtual = max(p.virtual, e.pass)
	p.setPass(e, e.pass+amount)
	if p.virtual >= rebaseAbove {
		p.rebase()
	}
}

// addToPass charges a key out of turn. It saturates.
func (p *Picker) addToPass(key string, amount uint64) {
	if len(p.active) == 0 {
		return // nobody waits to whom it could be owed
	}
	e := p.keys[key]
	if e == nil {
		e = &entry{key: key, pass: p.virtual}
		p.keys[key] = e
		heap.Push(&p.debtors, e)
	}
	p.setPass(e, min(e.pass+amount, p.virtual+rebaseAbove))
}

func (p *Picker) setPass(e *entry, pass uint64) {
	e.pass = pass
	if e.active {
		heap.Fix(&p.active, e.index)
	} else {
		heap.Fix(&p.debtors, e.index)
	}
	p.dropDebts()
}
