package queue

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/internal/timers"
	"github.com/fairlead/fairlead/agent/journal"
)

// accounts tracks changes to the journal's ledger. The ledger changes at once, but an account is written only once for each batch of
// decisions, however many jobs it paid for.
type accounts struct {
	changed      map[string]bool // tenants
	queueChanged bool
	stretch      journal.Instant     // the oldest stretch of starts that has changed; 0: none
	snoozed      journal.Instant     // when the last snooze of a key ends
	expiries     timers.Heap[string] // one for each tenant in the ledger
	charged      map[uint64]int64    // to the queue's budget, for each running job that costs more than a period's worth
	lastSnoozed  []string            // keys, the latest first; for status where tenants are not told apart
}

// listedSnoozes bounds accounts.lastSnoozed.
const listedSnoozes = 32

func (a *accounts) noteSnooze(key string) {
	if !slices.Contains(a.lastSnoozed, key) {
		a.lastSnoozed = slices.Insert(a.lastSnoozed[:min(len(a.lastSnoozed), listedSnoozes-1)], 0, key)
	}
}

// openAccounts takes over the ledger of the previous leader.
func (q *Queue) openAccounts() {
	q.accounts.changed, q.accounts.charged = map[string]bool{}, map[uint64]int64{}
	for _, key := range slices.Sorted(maps.Keys(q.state.Ledger.Tenants)) {
		a := q.accountOf(key)
		q.accounts.snoozed = max(q.accounts.snoozed, a.Snoozed)
		q.accounts.expiries.Add(q.timeOf(a.Expires), key)
		if a.Snoozed > q.at {
			q.accounts.noteSnooze(key)
		}
		q.erasures.begunUntil = max(q.erasures.begunUntil, a.Erasing)
		if a.Erased != 0 {
			q.resumeErasure(key, a.Erased)
		}
	}
}

// closeAccounts drops some of the accounts that say nothing any more, and reports whether those were all. That needs no operation: the
// next leader drops them too.
func (q *Queue) closeAccounts() bool {
	for range turnSteps {
		key, ok := q.accounts.expiries.Take(q.now)
		if !ok {
			return true
		}
		if a := q.accountOf(key); max(a.Expires, q.erasedUntil(&a)) > q.at {
			q.accounts.expiries.Add(q.timeOf(max(a.Expires, q.erasedUntil(&a))), key)
		} else {
			delete(q.state.Ledger.Tenants, key)
		}
	}
	return false
}

// writeAccounts appends an operation for each account that has changed.
func (q *Queue) writeAccounts() {
	a, ledger := &q.accounts, &q.state.Ledger
	if a.queueChanged {
		from := len(ledger.Starts)
		for a.stretch != 0 && from > 0 && ledger.Starts[from-1].First >= a.stretch {
			from--
		}
		usage := &journal.Usage{Account: ledger.Queue, Queue: true, Starts: slices.Clone(ledger.Starts[from:])}
		q.effects.Ops = append(q.effects.Ops, journal.Op{Kind: journal.Use, Usage: usage})
		a.queueChanged, a.stretch = false, 0
	}
	if len(a.changed) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(a.changed)) {
		q.effects.Ops = append(q.effects.Ops, journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Account: ledger.Tenants[key]}})
	}
	a.changed = map[string]bool{}
}

func (q *Queue) accountOf(key string) journal.Account { return q.state.Ledger.Tenants[key] }

// save stores the account of a key that is scheduled under a tenant. The caller refreshes the tenant.
func (q *Queue) save(t *tenant, key string, a journal.Account) {
	a.Expires = max(a.Full, a.Snoozed, budget(t.plan.CostRate).refills(&a, a.Spent), a.Crashed.Add(crashMemory), q.erasedUntil(&a))
	if _, known := q.state.Ledger.Tenants[key]; !known {
		q.accounts.expiries.Add(q.timeOf(a.Expires), key)
	}
	q.state.Apply(&journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Account: a}})
	q.accounts.changed[key] = true
	q.reckon(t)
}

// rewrite is save for a key that may have no jobs. It refreshes the tenant.
func (q *Queue) rewrite(key string, a journal.Account) {
	t := q.tenantOf(key)
	if t == nil {
		t = &tenant{key: key}
		t.plan = q.def.Plans[q.PlanOf(key)]
	}
	q.save(t, key, a)
	q.refreshTenant(t)
}

// reckon derives from a tenant's account when it may start a job, and sets a timer for the next change.
func (q *Queue) reckon(t *tenant) {
	if !q.keyed {
		return
	}
	a := q.accountOf(t.key)
	t.opens = max(t.pace.opens(&a), budget(t.plan.CostRate).opens(&a), a.Snoozed)
	t.quarantined = q.quarantines(&a)
	next := t.opens
	if next <= q.at && t.quarantined {
		next = a.Crashed.Add(crashMemory)
	}
	if next > q.at && (t.reminder <= q.at || next < t.reminder) {
		t.reminder, t.remindedIn = next, q.def.Levels
		q.remind(t)
	}
}

// early reports whether a tenant has to wait for its rate, its budget or the end of a snooze.
func (q *Queue) early(t *tenant) bool { return t.opens > q.at }

// reckonQueue derives from the queue's account when it may start a job.
func (q *Queue) reckonQueue() {
	q.opens = max(q.rateOpens(), budget(q.def.Limits.CostRate).opens(&q.state.Ledger.Queue), q.state.Ledger.Queue.Snoozed)
}

func (q *Queue) rateOpens() journal.Instant {
	return max(q.pace.opens(&q.state.Ledger.Queue), q.ceiling.opens(q.state.Ledger.Starts))
}

// followLimits applies the definition's limits to what the queue has spent.
func (q *Queue) followLimits() {
	q.pace, q.ceiling = limitsOf(&q.def.Limits)
	if q.pace.follow(&q.state.Ledger.Queue, q.at) {
		q.accounts.queueChanged = true
	}
	if budget(q.def.Limits.CostRate).follow(&q.state.Ledger.Queue, q.at) {
		q.accounts.queueChanged = true
	}
	q.reckonQueue()
}

// followPlan applies a tenant's plan to what it has spent.
func (q *Queue) followPlan(t *tenant) {
	t.pace = paceOf(t.plan.Rate, t.plan.Burst)
	a := q.accountOf(t.key)
	if paced, changed := t.pace.follow(&a, q.at), budget(t.plan.CostRate).follow(&a, q.at); paced || changed {
		q.save(t, t.key, a)
	}
	q.reckon(t)
}

// pay charges the start of a job to the rates and budgets.
func (q *Queue) pay(t *tenant, seq uint64, cost int64) {
	ledger := &q.state.Ledger
	if q.ceiling.most > 0 {
		stretch := q.ceiling.start(ledger.Starts, q.at)
		ledger.Use("", &journal.Usage{Account: ledger.Queue, Queue: true, Starts: []journal.Starts{stretch}})
		if q.accounts.stretch == 0 {
			q.accounts.stretch = stretch.First
		}
	}
	q.pace.start(&ledger.Queue, q.at)
	if forgiven, most := q.spendShared(cost), q.def.Limits.CostRate.Cost; most > 0 && cost > most {
		q.accounts.charged[seq] = cost - forgiven
	}
	q.spend(t, t.pace, cost)
}

// spendShared charges a cost to the queue's budget. One tenant's job must not stop all others for long, so it returns what it has forgiven.
func (q *Queue) spendShared(cost int64) (forgiven int64) {
	if b := budget(q.def.Limits.CostRate); b.Cost > 0 || q.pace.every > 0 {
		b.spend(&q.state.Ledger.Queue, q.at, cost)
		forgiven = b.forgive(&q.state.Ledger.Queue)
		q.accounts.queueChanged = true
		q.reckonQueue()
	}
	return forgiven
}

// spend charges a cost to a tenant's budget, and takes a token of a pace from its bucket.
func (q *Queue) spend(t *tenant, p pace, cost int64) {
	if b := budget(t.plan.CostRate); b.Cost > 0 || p.every > 0 {
		a := q.accountOf(t.key)
		p.start(&a, q.at)
		b.spend(&a, q.at, cost)
		q.save(t, t.key, a)
	}
}

// refund takes back the start of a job that no app has seen. At ten an hour, it would otherwise cost six minutes. An erased
// tenant gets nothing back.
func (q *Queue) refund(j *jobs.Job, erased bool) {
	t, ago, ledger := shareOfJob(j).tenant, max(q.at.Sub(j.Since), 0), &q.state.Ledger
	if a := q.accountOf(t.key); !erased && t.pace.refund(&a, ago) {
		q.save(t, t.key, a)
		q.refreshTenant(t)
	}
	if q.pace.every == 0 {
		return
	}
	q.pace.refund(&ledger.Queue, ago)
	for i, s := range ledger.Starts {
		if s.First <= j.Since && j.Since <= s.Last && s.Count > 0 {
			ledger.Starts[i].Count--
			q.accounts.stretch = min(cmp.Or(q.accounts.stretch, s.First), s.First)
		}
	}
	q.accounts.queueChanged = true
	q.reckonQueue()
}

// correct replaces the declared cost of a job that still has its slot with the actual one. For a job of an erased tenant, it corrects only
// the queue's budget.
func (q *Queue) correct(j *jobs.Job, r *journal.Running, actual int64, erased bool) {
	declared, s := r.Terms.Cost(), shareOfJob(j)
	charged, known := q.accounts.charged[j.Seq]
	delete(q.accounts.charged, j.Seq)
	if actual == declared {
		return
	}
	if !known { // after a change of leader, this is the least that it was charged
		charged = min(declared, q.def.Limits.CostRate.Cost)
	}
	q.spendShared(max(actual-declared, 0) + min(actual-charged, 0)) // what was forgiven is not refunded
	if erased {
		return
	}
	q.sched.correct(j, declared, actual)
	q.spend(s.tenant, pace{}, actual-declared)
	q.refreshTenant(s.tenant)
}
