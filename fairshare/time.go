package fairshare

// Microseconds is a [TimePicker]'s unit, for lengths of time and for instants since an origin of the caller's choice.
type Microseconds int64

const (
	second = int64(1_000_000)
	// A job in flight carries a deposit of one second and 1/depositDivisor of its key's mean duration.
	depositDivisor = 4
	// keyMeanWindow is the number of jobs over which that mean moves.
	keyMeanWindow = 8
	// A key that yields ranks higher by the time of yieldJobs typical jobs, or by maxYield.
	yieldJobs = 16
	maxYield  = second / 4
	// overallMeanWindow is the number of jobs over which the mean of all keys moves.
	overallMeanWindow = 64
	// Passes saturate at maxPass, and the origin moves up well before.
	maxPass    = 1 << 61
	rebaseTime = maxPass / 2
)

// TimePicker shares worker time among the keys of one priority level. It charges each key for the time that it holds slots, adds a
// refundable deposit for each job in flight, and serves the lowest total. DESIGN.md has the rule and its bound.
//
// Every now is the time since an origin of the caller's choice, and must not decrease. One goroutine owns a TimePicker. The zero value is
// ready. Do not copy it once it is in use.
type TimePicker struct {
	keys    map[string]*account
	byRank  accountHeap // the keys that wait
	byPass  accountHeap // the same
	debtors accountHeap // neither waiting nor running, and in debt; by pass
	busy    accountHeap // the keys with jobs in flight; only their being there matters

	meanDuration int64 // the mean duration over all keys
	virtual      int64
	round        uint64 // lasts as long as any key waits
	roundStart   int64  // when it began
	lastTick     int64  // the second in which all keys that wait were last updated
}

// account is what a TimePicker knows of a key.
type account struct {
	key      string
	order    uint64
	weight   int64
	running  int64
	mean     int64 // of the durations; 0: unknown
	pass     int64 // time used, per weight
	carry    int64 // the remainder of that division
	rank     int64 // pass and deposits
	since    int64 // when the pass was last updated
	round    uint64
	waiting  bool
	yielding bool

	inRank, inPass, inBusy int // positions in the heaps; inPass also serves for resting
}

// Wake says that a key has a job that may start, and where that stands in the order of arrival.
func (p *TimePicker) Wake(now Microseconds, key string, order uint64) {
	if a := p.keys[key]; a != nil && a.waiting {
		if a.order != order {
			a.order = order
			p.byRank.fix(a.inRank, a.rank, order)
		}
		return
	}
	at := int64(now)
	if len(p.byRank) == 0 {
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

// Sleep says that a key has no job that may start. Its running jobs are still charged.
func (p *TimePicker) Sleep(key string) {
	a := p.keys[key]
	if a == nil || !a.waiting {
		return
	}
	a.waiting, a.yielding = false, false
	p.byRank.remove(a.inRank)
	p.byPass.remove(a.inPass)
	p.parkIfIdle(a)
}

// Yield lets keys that are nearly level with a waiting key go first, until [TimePicker.Insist] or Sleep. Use it while the key's next job
// is costly to fetch. It acts as a deposit of at most a quarter of a second, so the key loses none of its share.
func (p *TimePicker) Yield(key string) {
	if a := p.keys[key]; a != nil && a.waiting {
		a.yielding = true
		p.updateRank(a)
	}
}

// Insist undoes [TimePicker.Yield].
func (p *TimePicker) Insist(key string) {
	if a := p.keys[key]; a != nil && a.yielding {
		a.yielding = false
		p.updateRank(a)
	}
}

// Waiting returns the number of keys that wait.
func (p *TimePicker) Waiting() int { return len(p.byRank) }

// Next returns the key that gets the next free slot. It returns false when no key waits.
func (p *TimePicker) Next(now Microseconds) (key string, ok bool) {
	if len(p.byRank) == 0 {
		return "", false
	}
	p.advance(int64(now))
	return p.byRank[0].account.key, true
}

// Start notes that a job of a key takes a slot. The key has this weight from now on. Follow each Start with one [TimePicker.End].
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
	return Ticket{weight: w.orOne(), contested: len(p.byRank) > 1 || len(p.byRank) == 1 && !a.waiting}
}

// End notes that a job has freed its slot, for any reason, after holding it for a time.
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
	if t != (Ticket{}) && !t.contested { // using idle workers leaves a debt of one job at most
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

// activate returns the account of a key that is about to wait or run.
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

// parkIfIdle keeps the debt of a key that neither waits nor runs.
func (p *TimePicker) parkIfIdle(a *account) {
	if !a.waiting && a.running == 0 {
		p.debtors.push(heapItem{a.pass, a.order, a, &a.inPass})
	}
	p.dropDebts()
}

// dropDebts drops debts by the same rules as a Picker.
func (p *TimePicker) dropDebts() {
	for len(p.debtors) > 0 && (len(p.byRank) == 0 || p.debtors[0].value <= p.virtual || len(p.debtors) > maxDebts) {
		delete(p.keys, p.debtors[0].account.key)
		p.debtors.remove(0)
	}
}

// chargeElapsed charges a key for the slots that it has held since its last update. Earlier rounds do not count.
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

// updateRank computes a key's rank, and moves it in the heaps.
func (p *TimePicker) updateRank(a *account) {
	a.rank = a.pass + scaledTime(a.running, second+a.mean/depositDivisor)/a.weight
	if a.yielding {
		a.rank += scaledTime(1, min(yieldJobs*p.meanDuration, maxYield)) / a.weight
	}
	if a.waiting {
		p.byRank.fix(a.inRank, a.rank, a.order)
		p.byPass.fix(a.inPass, a.pass, p.byPass[a.inPass].tie)
	}
}

// advance raises virtual time to the lowest pass of those that wait. Once a second it first updates all of them that have jobs in flight;
// the deposit covers what a pass lacks in between.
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

// rebase moves the origin up to virtual time. That keeps the order of every heap, because no pass in one lies behind it.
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

// scaledTime returns the time of n slots, ready to be divided by a weight. It saturates.
func scaledTime(n, d int64) int64 {
	scale := n * int64(One)
	if scale > 0 && d > maxPass/scale {
		return maxPass
	}
	return scale * d
}
