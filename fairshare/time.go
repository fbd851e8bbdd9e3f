package fairshare

// Microseconds is a [TimePicker]'s unit, for lengths of time and for instants since an origin of the caller's choice.
type Microseconds int64

const (
	second = int64(1_000_000)
	// A job in flight carries a deposit of one second and 1/depositPart of its key's mean duration.
	depositPart = 4
	// meanOf is the number of jobs over which that mean moves.
	meanOf = 8
	// A key that yields ranks higher by the time of yieldJobs typical jobs, or by maxYield.
	yieldJobs = 16
	maxYield  = second / 4
	// typicalOf is the number of jobs over which the mean of all keys moves.
	typicalOf = 64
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
	byRank  accounts // the keys that wait
	byPass  accounts // the same
	resting accounts // neither waiting nor running, and in debt; by pass
	busy    accounts // the keys with jobs in flight; only their being there matters

	typical int64 // the mean duration over all keys
	virtual int64
	round   uint64 // lasts as long as any key waits
	began   int64  // when it began
	ticked  int64  // the second in which all keys that wait were last updated
}

// account is what a TimePicker knows of a key.
type account struct {
	key     string
	order   uint64
	weight  int64
	running int64
	mean    int64 // of the durations; 0: unknown
	pass    int64 // time used, per weight
	carry   int64 // the remainder of that division
	rank    int64 // pass and deposits
	since   int64 // when the pass was last updated
	round   uint64
	waits   bool
	yields  bool

	inRank, inPass, inBusy int // positions in the heaps; inPass also serves for resting
}

// Wake says that a key has a job that may start, and where that stands in the order of arrival.
func (p *TimePicker) Wake(now Microseconds, key string, order uint64) {
	if a := p.keys[key]; a != nil && a.waits {
		if a.order != order {
			a.order = order
			p.byRank.fix(a.inRank, a.rank, order)
		}
		return
	}
	at := int64(now)
	if len(p.byRank) == 0 {
		p.round++
		p.began, p.virtual = at, 0
	} else {
		p.advance(at)
	}
	a := p.open(key)
	p.meter(a, at)
	a.pass = max(a.pass, p.virtual)
	p.place(a)
	a.waits, a.order = true, order
	p.byRank.push(slot{a.rank, order, a, &a.inRank})
	p.byPass.push(slot{a.pass, order, a, &a.inPass})
}

// Sleep says that a key has no job that may start. Its running jobs are still charged.
func (p *TimePicker) Sleep(key string) {
	a := p.keys[key]
	if a == nil || !a.waits {
		return
	}
	a.waits, a.yields = false, false
	p.byRank.remove(a.inRank)
	p.byPass.remove(a.inPass)
	p.rest(a)
}

// Yield lets keys that are nearly level with a waiting key go first, until [TimePicker.Insist] or Sleep. Use it while the key's next job
// is costly to fetch. It acts as a deposit of at most a quarter of a second, so the key loses none of its share.
func (p *TimePicker) Yield(key string) {
	if a := p.keys[key]; a != nil && a.waits {
		a.yields = true
		p.place(a)
	}
}

// Insist undoes [TimePicker.Yield].
func (p *TimePicker) Insist(key string) {
	if a := p.keys[key]; a != nil && a.yields {
		a.yields = false
		p.place(a)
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
	return p.byRank[0].of.key, true
}

// Start notes that a job of a key takes a slot. The key has this weight from now on. Follow each Start with one [TimePicker.End].
func (p *TimePicker) Start(now Microseconds, key string, w Weight) Ticket {
	a := p.open(key)
	p.meter(a, int64(now))
	if weight := int64(w.orOne()); weight != a.weight {
		a.weight, a.carry = weight, 0
	}
	if a.running++; a.running == 1 {
		p.busy.push(slot{tie: a.order, of: a, at: &a.inBusy})
	}
	p.place(a)
	return Ticket{weight: w.orOne(), contested: len(p.byRank) > 1 || len(p.byRank) == 1 && !a.waits}
}

// End notes that a job has freed its slot, for any reason, after holding it for a time.
func (p *TimePicker) End(now Microseconds, key string, t Ticket, held Microseconds) {
	a := p.keys[key]
	if a == nil || a.running == 0 {
		return
	}
	p.meter(a, int64(now))
	if a.running--; a.running == 0 {
		p.busy.remove(a.inBusy)
	}
	d := max(int64(held), 0)
	if t != (Ticket{}) && !t.contested { // using idle workers leaves a debt of one job at most
		a.pass = min(a.pass, p.virtual+weighed(1, d)/a.weight)
	}
	p.typical += (d - p.typical) / typicalOf
	if a.mean == 0 {
		a.mean = d
	}
	a.mean = ((meanOf-1)*a.mean + d) / meanOf
	p.place(a)
	p.rest(a)
}

// open returns the account of a key that is about to wait or run.
func (p *TimePicker) open(key string) *account {
	a := p.keys[key]
	switch {
	case a == nil:
		if p.keys == nil {
			p.keys = map[string]*account{}
		}
		a = &account{key: key, weight: int64(One), pass: p.virtual, round: p.round}
		p.keys[key] = a
	case !a.waits && a.running == 0:
		p.resting.remove(a.inPass)
	}
	return a
}

// rest keeps the debt of a key that neither waits nor runs.
func (p *TimePicker) rest(a *account) {
	if !a.waits && a.running == 0 {
		p.resting.push(slot{a.pass, a.order, a, &a.inPass})
	}
	p.forget()
}

// forget drops debts by the same rules as a Picker.
func (p *TimePicker) forget() {
	for len(p.resting) > 0 && (len(p.byRank) == 0 || p.resting[0].value <= p.virtual || len(p.resting) > maxDebts) {
		delete(p.keys, p.resting[0].of.key)
		p.resting.remove(0)
	}
}

// meter charges a key for the slots that it has held since its last update. Earlier rounds do not count.
func (p *TimePicker) meter(a *account, now int64) {
	if a.round != p.round {
		a.round, a.since = p.round, p.began
		a.pass, a.carry = 0, 0
	}
	if a.running > 0 && now > a.since {
		used := weighed(a.running, now-a.since) + a.carry
		a.pass = min(a.pass+used/a.weight, maxPass)
		a.carry = used % a.weight
	}
	a.since = now
}

// place computes a key's rank, and moves it in the heaps.
func (p *TimePicker) place(a *account) {
	a.rank = a.pass + weighed(a.running, second+a.mean/depositPart)/a.weight
	if a.yields {
		a.rank += weighed(1, min(yieldJobs*p.typical, maxYield)) / a.weight
	}
	if a.waits {
		p.byRank.fix(a.inRank, a.rank, a.order)
		p.byPass.fix(a.inPass, a.pass, p.byPass[a.inPass].tie)
	}
}

// advance raises virtual time to the lowest pass of those that wait. Once a second it first updates all of them that have jobs in flight;
// the deposit covers what a pass lacks in between.
func (p *TimePicker) advance(now int64) {
	if tick := now / second; tick > p.ticked {
		p.ticked = tick
		for _, s := range p.busy {
			p.meter(s.of, now)
			p.place(s.of)
		}
	}
	if a := p.byPass[0].of; a.running > 0 && a.since != now {
		p.meter(a, now)
		p.place(a)
	}
	p.virtual = max(p.virtual, p.byPass[0].value)
	p.forget()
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
	for _, h := range []accounts{p.byRank, p.byPass, p.resting} {
		for i := range h {
			h[i].value -= p.virtual
		}
	}
	p.virtual = 0
}

// weighed returns the time of n slots, ready to be divided by a weight. It saturates.
func weighed(n, d int64) int64 {
	scale := n * int64(One)
	if scale > 0 && d > maxPass/scale {
		return maxPass
	}
	return scale * d
}
