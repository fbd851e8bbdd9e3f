package fairshare

// Sleep would not do for tenants that are all held back again and again. A picker forgets every debt once nobody waits,
// so the tenant with the oldest backlog would win each time.

// Suspend marks the tenant key as having waiting jobs that must not start until [Picker.Wake] is called. Suspended
// tenants keep their order and their distances among each other, and earn no turns meanwhile. Each turn takes time
// linear in their number.
func (p *Picker) Suspend(key string) {
	if e := p.keys[key]; e != nil && e.skipped {
		return
	}
	p.Wake(key, 0)
	e := p.keys[key]
	byPass.Remove(&p.active, e.index)
	e.active, e.skipped, e.index = false, true, len(p.skipped)
	p.skipped = append(p.skipped, e)
}

func (p *Picker) unskip(e *entry) {
	n := len(p.skipped) - 1
	last := p.skipped[n]
	p.skipped[e.index], last.index = last, e.index
	p.skipped[n], e.skipped = nil, false
	p.skipped = p.skipped[:n]
}

// carrySkipped advances the passes of all suspended tenants equally, so that none is behind virtual time.
func (p *Picker) carrySkipped() {
	var behind uint64
	for _, e := range p.skipped {
		behind = max(behind, p.virtual-min(e.pass, p.virtual))
	}
	for _, e := range p.skipped {
		e.pass = min(e.pass+behind, p.virtual+rebaseAbove)
	}
}

// Suspend marks the tenant key as having waiting jobs that must not start until [TimePicker.Wake] is called. The tenant
// is charged and compared like any other that waits, but [TimePicker.Next] and [TimePicker.Waiting] leave it out.
func (p *TimePicker) Suspend(now Microseconds, key string) {
	if a := p.keys[key]; a == nil || !a.waiting {
		p.Wake(now, key, 0)
	}
	if a := p.keys[key]; !a.skipped {
		a.skipped = true
		p.byRank.remove(a.inRank)
	}
}
