package fairshare

// These methods refund a job that was charged, but reached no worker. None of them moves a pass below virtual time.

// Refund undoes [Picker.Charge]. t is the [TicketOf] the weight that was charged.
func (p *Picker) Refund(key string, t Ticket) { p.refund(key, t, turnStride) }

// RefundLowestCost gives back the cost of 1 that remains after [Picker.Correct] with an actual cost of 0.
func (p *Picker) RefundLowestCost(key string, t Ticket) { p.refund(key, t, costStride) }

func (p *Picker) refund(key string, t Ticket, unweighted uint64) {
	if e := p.keys[key]; e != nil && t != (Ticket{}) && e.pass > p.virtual {
		p.setPass(e, e.pass-min(unweighted/uint64(t.weight.orOne()), e.pass-p.virtual))
	}
}

// Refund gives back the time for which a job has held its slot. Call it just before [TimePicker.End].
func (p *TimePicker) Refund(now Microseconds, key string, held Microseconds) {
	a := p.keys[key]
	if a == nil || a.running == 0 {
		return
	}
	p.chargeElapsed(a, int64(now))
	used := scaledTime(1, max(int64(held), 0)+1) / a.weight // held was rounded down
	a.pass = max(a.pass-used, min(a.pass, p.virtual))
	p.updateRank(a)
}
