package fairshare

// MaxCost is the highest cost that a job is charged. The lowest is 1, because a tenant with free jobs would never give
// up its turn.
const MaxCost = 1_000_000_000

// costStride is how far a cost of 1 advances a tenant's pass at the smallest weight. MaxCost times costStride stays
// below rebaseAbove.
const costStride = turnStride / 1_000_000

// Ticket records the conditions under which a job started. Pass it to [Picker.Correct] or [TimePicker.End] when the job
// ends. The zero value stands for a job that another picker started.
type Ticket struct {
	weight    Weight
	contested bool   // another tenant was waiting
	contest   uint64 // the value of Picker.contest at the start
}

// stride returns how far a job of cost c advances the pass of a tenant with weight w. It clamps c to the range from 1
// to MaxCost.
func stride(c int64, w Weight) uint64 {
	return uint64(min(max(c, 1), MaxCost)) * costStride / uint64(w.orOne())
}

// Charge charges the tenant key for one job of weight w. Unlike [Picker.Serve], it also works for a tenant that is not
// next.
func (p *Picker) Charge(key string, w Weight) {
	amount := turnStride / uint64(w.orOne())
	if w == Free {
		amount = 0
	}
	p.chargeStart(key, amount)
}

// ChargeCost charges the tenant key for starting a job with a declared cost, and returns a Ticket for [Picker.Correct].
// Do not mix it with Serve or Charge on the same Picker.
func (p *Picker) ChargeCost(key string, w Weight, declared int64) Ticket {
	contested := len(p.active)+len(p.skipped) > 1
	if !contested {
		p.contest++
	}
	p.chargeStart(key, stride(declared, w))
	return Ticket{weight: w, contested: contested, contest: p.contest}
}

// TicketOf returns a Ticket for [Picker.Correct], for a running job of weight w that another Picker has started. It
// also provides the Ticket for [Picker.Refund].
func TicketOf(w Weight) Ticket { return Ticket{weight: w.orOne()} }

// Correct charges or refunds the difference between a job's declared and actual cost.
//
// A refund can move the tenant's pass below virtual time only if tenants have competed ever since the job started.
// Otherwise a tenant could overstate its costs while it is alone, and spend the refund when others arrive.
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

// chargeStart adds amount to a tenant's pass when one of its jobs starts. If the tenant was next in line, virtual time
// first advances to its pass.
func (p *Picker) chargeStart(key string, amount uint64) {
	if len(p.active) == 0 || p.active[0].key != key {
		p.addToPass(key, amount)
		return
	}
	e := p.active[0]
	p.virtual = max(p.virtual, e.pass)
	p.carrySkipped()
	p.setPass(e, e.pass+amount)
	if p.virtual >= rebaseAbove {
		p.rebase()
	}
}

// addToPass adds amount to a tenant's pass without advancing virtual time. The pass is capped to prevent overflow.
func (p *Picker) addToPass(key string, amount uint64) {
	if len(p.active)+len(p.skipped) == 0 {
		return // no tenant is waiting, so there is no debt to record
	}
	e := p.keys[key]
	if e == nil {
		e = &entry{key: key, pass: p.virtual}
		p.keys[key] = e
		byPass.Push(&p.debtors, e)
	}
	p.setPass(e, min(e.pass+amount, p.virtual+rebaseAbove))
}

// setPass changes a tenant's pass, restores the order of its heap, and drops the debts that have expired.
func (p *Picker) setPass(e *entry, pass uint64) {
	e.pass = pass
	if e.active {
		byPass.Fix(p.active, e.index)
	} else if !e.skipped {
		byPass.Fix(p.debtors, e.index)
	}
	p.dropDebts()
}
