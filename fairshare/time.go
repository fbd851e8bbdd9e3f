package fairshare

// Microseconds is the time unit of a [TimePicker]. It measures both durations and instants, which count from an origin
// that the caller chooses.
type Microseconds int64

const (
	second = int64(1_000_000)
	// Each running job adds a deposit to its tenant's rank: one second, plus the tenant's mean job duration divided by
	// depositDivisor.
	depositDivisor = 4
	// keyMeanWindow is the number of jobs that a tenant's moving average of durations covers.
	keyMeanWindow = 8
	// Yield adds the duration of yieldJobs average jobs to a tenant's rank, but at most maxYield.
	yieldJobs = 16
	maxYield  = second / 4
	// overallMeanWindow is the number of jobs that the moving average over all tenants covers.
	overallMeanWindow = 64
	// Passes are capped at maxPass. They are shifted back towards zero when virtual time reaches rebaseTime.
	maxPass    = 1 << 61
	rebaseTime = maxPass / 2
)

// TimePicker shares worker time among the tenants of one priority level. It charges each tenant for the time that its
// jobs run, and adds a refundable deposit for each running job. The tenant with the lowest total goes next. DESIGN.md
// has the rule and its bound.
//
// Each now parameter is the time since an origin that the caller chooses, and must not decrease. A TimePicker is not
// safe for concurrent use. The zero value is ready to use, and must not be copied after first use.
type TimePicker struct {
	keys    map[string]*account
	byRank  accountHeap // waiting tenants that are not suspended, ordered by rank
	byPass  accountHeap // waiting tenants, ordered by pass
	debtors accountHeap // tenants in debt that neither wait nor run, ordered by pass
	busy    accountHeap // tenants with running jobs; the order is not used

	meanDuration int64 // the mean job duration over all tenants
	virtual      int64
	round        uint64 // numbers the periods in which at least one tenant waits
	roundStart   int64  // when the current round began
	lastTick     int64  // the second in which all busy tenants were last charged
}

// account is a tenant's state in a TimePicker.
type account struct {
	key      string
	order    uint64
	weight   int64
	running  int64
	mean     int64 // the mean job duration; 0 if unknown
	pass     int64 // the worker time used, divided by the weight
	carry    int64 // the remainder of that division
	rank     int64 // the pass plus deposits; the lowest rank goes next
	since    int64 // when the pass was last updated
	round    uint64
	waiting  bool
	yielding bool
	skipped  bool // it waits, but is suspended, so it is not in byRank

	inRank, inPass, inBusy int // positions in the heaps; debtors also uses inPass
}

// Wake marks the tenant key as having a job that may start. order is that job's arrival number, which breaks ties
// between tenants.
func (p *TimePicker) Wake(now Microseconds, key string, order uint64) {
	if a := p.keys[key]; a != nil && a.waiting {
		if a.skipped {
			a.skipped, a.order = false, order
			p.chargeElapsed(a, int64(now))
			p.byRank.push(heapItem{a.rank, order, a, &a.inRank})
			p.updateRank(a)
		} else if a.order != order {
			a.order = order
			p.byRank.fix(a.inRank, a.rank, order)
		}
		return
	}
	at := int64(now)
	if len(p.byPass) == 0 {
		p.round++
		p.roundStart, p.virtual = at, 0
	} else {
		p.advance(at)
	}
	a := p.activate(key)
	p.chargeElapsed(a, at)
	a.pass = max(a.pass, p.virtual)
	p.updateRank(a)
	a.waiting, a.order = true, order
	p.byRank.push(heapItem{a.rank, order, a, &a.inRank})
	p.byPass.push(heapItem{a.pass, order, a, &a.inPass})
}

// Sleep marks the tenant key as having no job that may start. The tenant is still charged for its running jobs.
func (p *TimePicker) Sleep(key string) {
	a := p.keys[key]
	if a == nil || !a.waiting {
		return
	}
	if !a.skipped {
		p.byRank.remove(a.inRank)
	}
	a.waiting, a.yielding, a.skipped = false, false, false
	p.byPass.remove(a.inPass)
	p.parkIfIdle(a)
}

// Yield lets tenants with nearly the same usage go before the waiting tenant key, until [TimePicker.Insist] or Sleep is
// called. Use it while the tenant's next job is expensive to fetch. It adds a temporary penalty of at most a quarter of
// a second, so the tenant loses none of its share.
func (p *TimePicker) Yield(key string) {
	if a := p.keys[key]; a != nil && a.waiting {
		a.yielding = true
		p.updateRank(a)
	}
}

// Insist removes the temporary penalty that [TimePicker.Yield] gave the tenant key.
func (p *TimePicker) Insist(key string) {
	if a := p.keys[key]; a != nil && a.yielding {
		a.yielding = false
		p.updateRank(a)
	}
}

// Waiting returns the number of tenants that have a job that may start.
func (p *TimePicker) Waiting() int { return len(p.byRank) }

// Knows reports whether the tenant key has waiting or running jobs, or a debt. Any other tenant joins at virtual time.
func (p *TimePicker) Knows(key string) bool { return p.keys[key] != nil }

// Next returns the tenant that should get the next free worker slot. It returns false if no tenant is waiting.
func (p *TimePicker) Next(now Microseconds) (key string, ok bool) {
	if len(p.byRank) == 0 {
		return "", false
	}
	p.advance(int64(now))
	return p.byRank[0].account.key, true
}

// Start records that a job of the tenant key has started, and sets the tenant's weight to w. Call [TimePicker.End]
// exactly once with the returned Ticket.
func (p *TimePicker) Start(now Microseconds, key string, w Weight) Ticket {
	a := p.activate(key)
	p.chargeElapsed(a, int64(now))
	if weight := int64(w.orOne()); weight != a.weight {
		a.weight, a.carry = weight, 0
	}
	if a.running++; a.running == 1 {
		p.busy.push(heapItem{tie: a.order, account: a, index: &a.inBusy})
	}
	p.updateRank(a)
	return Ticket{weight: w.orOne(), contested: len(p.byPass) > 1 || len(p.byPass) == 1 && !a.waiting}
}

// End records that a job of the tenant key has stopped running, for any reason. t is the Ticket from
// [TimePicker.Start], and held is how long the job occupied its worker slot.
func (p *TimePicker) End(now Microseconds, key string, t Ticket, held Microseconds) {
	a := p.keys[key]
	if a == nil || a.running == 0 {
		return
	}
	p.chargeElapsed(a, int64(now))
	if a.running--; a.running == 0 {
		p.busy.remove(a.inBusy)
	}
	d := max(int64(held), 0)
	if t != (Ticket{}) && !t.contested { // using idle workers leaves a debt of at most one job
		a.pass = min(a.pass, p.virtual+scaledTime(1, d)/a.weight)
	}
	p.meanDuration += (d - p.meanDuration) / overallMeanWindow
	if a.mean == 0 {
		a.mean = d
	}
	a.mean = ((keyMeanWindow-1)*a.mean + d) / keyMeanWindow
	p.updateRank(a)
	p.parkIfIdle(a)
}

// activate returns the account of a tenant that is about to wait or run. It creates a missing account, and removes an
// idle one from the debtors heap.
func (p *TimePicker) activate(key string) *account {
	a := p.keys[key]
	switch {
	case a == nil:
		if p.keys == nil {
			p.keys = map[string]*account{}
		}
		a = &account{key: key, weight: int64(One), pass: p.virtual, round: p.round}
		p.keys[key] = a
	case !a.waiting && a.running == 0:
		p.debtors.remove(a.inPass)
	}
	return a
}

// parkIfIdle moves a tenant to the debtors heap if it has no waiting or running jobs. It then drops the debts that have
// expired.
func (p *TimePicker) parkIfIdle(a *account) {
	if !a.waiting && a.running == 0 {
		p.debtors.push(heapItem{a.pass, a.order, a, &a.inPass})
	}
	p.dropDebts()
}

// dropDebts deletes the idle tenants whose pass virtual time has reached, and the smallest debts beyond maxDebts. If no
// tenant is waiting, it deletes all idle tenants.
func (p *TimePicker) dropDebts() {
	for len(p.debtors) > 0 && (len(p.byPass) == 0 || p.debtors[0].value <= p.virtual || len(p.debtors) > maxDebts) {
		delete(p.keys, p.debtors[0].account.key)
		p.debtors.remove(0)
	}
}

// chargeElapsed adds to a tenant's pass the worker time that its jobs have used since the last update. Usage from
// earlier rounds is discarded. A round ends when no tenant is waiting.
func (p *TimePicker) chargeElapsed(a *account, now int64) {
	if a.round != p.round {
		a.round, a.since = p.round, p.roundStart
		a.pass, a.carry = 0, 0
	}
	if a.running > 0 && now > a.since {
		used := scaledTime(a.running, now-a.since) + a.carry
		a.pass = min(a.pass+used/a.weight, maxPass)
		a.carry = used % a.weight
	}
	a.since = now
}

// updateRank recomputes a tenant's rank from its pass and deposits, and restores the order of the heaps.
func (p *TimePicker) updateRank(a *account) {
	a.rank = a.pass + scaledTime(a.running, second+a.mean/depositDivisor)/a.weight
	if a.yielding {
		a.rank += scaledTime(1, min(yieldJobs*p.meanDuration, maxYield)) / a.weight
	}
	if a.waiting && !a.skipped {
		p.byRank.fix(a.inRank, a.rank, a.order)
	}
	if a.waiting {
		p.byPass.fix(a.inPass, a.pass, p.byPass[a.inPass].tie)
	}
}

// advance raises virtual time to the lowest pass among the waiting tenants. Once a second, it first charges all tenants
// that have running jobs. In between, their deposits cover the time that is not yet charged.
func (p *TimePicker) advance(now int64) {
	if tick := now / second; tick > p.lastTick {
		p.lastTick = tick
		for _, s := range p.busy {
			p.chargeElapsed(s.account, now)
			p.updateRank(s.account)
		}
	}
	if a := p.byPass[0].account; a.running > 0 && a.since != now {
		p.chargeElapsed(a, now)
		p.updateRank(a)
	}
	p.virtual = max(p.virtual, p.byPass[0].value)
	p.dropDebts()
	if p.virtual >= rebaseTime {
		p.rebase()
	}
}

// rebase subtracts virtual time from every pass and rank and resets it to zero, to prevent overflow. The heaps stay
// ordered, because none of their values is below virtual time.
func (p *TimePicker) rebase() {
	for _, a := range p.keys {
		a.pass = max(a.pass-p.virtual, 0)
		a.rank = max(a.rank-p.virtual, 0)
	}
	for _, h := range []accountHeap{p.byRank, p.byPass, p.debtors} {
		for i := range h {
			h[i].value -= p.virtual
		}
	}
	p.virtual = 0
}

// scaledTime returns the worker time of n jobs that run for d microseconds, multiplied by One so that it can be divided
// by a Weight. The result is capped at maxPass.
func scaledTime(n, d int64) int64 {
	scale := n * int64(One)
	if scale > 0 && d > maxPass/scale {
		return maxPass
	}
	return scale * d
}
