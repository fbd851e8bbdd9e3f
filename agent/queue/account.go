package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/timers"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// accounts decides when rates, cost budgets and snoozes allow the next start, for the queue and for each tenant.
//
// What was spent is in the journal's ledger. The ledger changes at once, but an account is written to the journal only once for each
// batch of decisions, however many jobs it paid for. After every change, the time of the next start is derived again, so the scheduler
// only has to compare it with the clock. A caller that changes a tenant's account must refresh that tenant's shares.
type accounts struct {
	state *journal.State
	def   *config.Queue
	clock *clock
	keyed bool // tenants are told apart

	bucket    tokenBucket // of the whole queue
	ceiling   ceiling
	nextStart journal.Instant        // no job of the queue starts earlier
	refills   []timers.Heap[*tenant] // tenants that have to wait, by their highest level

	changed              map[string]bool // tenants whose accounts are yet to be written
	queueChanged         bool
	firstChangedInterval journal.Instant // the oldest stretch of starts that has changed; 0 if none has

	expiries     timers.Heap[string] // one for each tenant in the ledger
	charged      map[uint64]int64    // what the queue's budget paid for each running job that costs more than a period's worth
	snoozedUntil journal.Instant     // when the last snooze of a tenant ends
	lastSnoozed  []string            // keys, the latest first; for status where tenants are not told apart
}

// maxListedSnoozes bounds accounts.lastSnoozed.
const maxListedSnoozes = 32

// newAccounts takes over the ledger of the previous leader.
func newAccounts(state *journal.State, def *config.Queue, clock *clock) *accounts {
	s := &accounts{state: state, def: def, clock: clock, changed: map[string]bool{}, charged: map[uint64]int64{}}
	for _, key := range slices.Sorted(maps.Keys(state.Ledger.Tenants)) {
		a := s.get(key)
		s.snoozedUntil = max(s.snoozedUntil, a.Snoozed)
		s.expiries.Add(clock.timeOf(a.Expires), key)
		if a.Snoozed > clock.at {
			s.noteSnooze(key)
		}
	}
	return s
}

// reset drops the timers of all tenants, because the queue is about to create its tenants again.
func (s *accounts) reset(keyed bool) {
	s.keyed, s.refills = keyed, make([]timers.Heap[*tenant], s.def.Levels)
}

func (s *accounts) get(key string) journal.Account { return s.state.Ledger.Tenants[key] }

// dropExpired drops some of the accounts that equal an empty one by now, and reports whether those were all. That needs no operation in
// the journal, because the next leader drops them too.
func (s *accounts) dropExpired() bool {
	for range maxPerStep {
		key, ok := s.expiries.Take(s.clock.now)
		if !ok {
			return true
		}
		a := s.get(key)
		if until := max(a.Expires, s.erasedUntil(&a)); until > s.clock.at {
			s.expiries.Add(s.clock.timeOf(until), key)
		} else {
			delete(s.state.Ledger.Tenants, key)
		}
	}
	return false
}

// erasedUntil returns how long an account must remember an erasure, or 0 if it has none.
func (s *accounts) erasedUntil(a *journal.Account) journal.Instant {
	if a.Erased == 0 {
		return a.Erasing
	}
	until := a.Erased.Add(s.def.DedupWindow + erasureRetention)
	if s.def.History != nil {
		until = until.Add(s.def.History.MaxAge)
	}
	return max(until, a.Erasing)
}

// appendChanges appends an operation for each account that has changed since the last call.
func (s *accounts) appendChanges(ops []journal.Op) []journal.Op {
	ledger := &s.state.Ledger
	if s.queueChanged {
		from := len(ledger.Starts)
		for s.firstChangedInterval != 0 && from > 0 && ledger.Starts[from-1].First >= s.firstChangedInterval {
			from--
		}
		usage := &journal.Usage{Account: ledger.Queue, Queue: true, Starts: slices.Clone(ledger.Starts[from:])}
		ops = append(ops, journal.Op{Kind: journal.Use, Usage: usage})
		s.queueChanged, s.firstChangedInterval = false, 0
	}
	if len(s.changed) == 0 {
		return ops
	}
	for _, key := range slices.Sorted(maps.Keys(s.changed)) {
		ops = append(ops, journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Account: ledger.Tenants[key]}})
	}
	s.changed = map[string]bool{}
	return ops
}

// save stores the account of a key that is scheduled under a tenant.
func (s *accounts) save(t *tenant, key string, a journal.Account) {
	a.Expires = max(a.Full, a.Snoozed, budget(t.plan.CostRate).refilledAt(&a, a.Spent), a.Crashed.Add(crashRetention), s.erasedUntil(&a))
	if _, known := s.state.Ledger.Tenants[key]; !known {
		s.expiries.Add(s.clock.timeOf(a.Expires), key)
	}
	s.state.Apply(&journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Account: a}})
	s.changed[key] = true
	s.updateNextStart(t)
}

// updateNextStart derives from a tenant's account when it may start a job, and sets a timer for the next change.
func (s *accounts) updateNextStart(t *tenant) {
	if !s.keyed {
		return
	}
	a, now := s.get(t.key), s.clock.at
	t.nextStart = max(t.bucket.nextStartAt(&a), budget(t.plan.CostRate).nextStartAt(&a), a.Snoozed)
	t.quarantined = s.isQuarantined(&a)
	next := t.nextStart
	if next <= now && t.quarantined {
		next = a.Crashed.Add(crashRetention)
	}
	if next > now && (t.timerAt <= now || next < t.timerAt) {
		t.timerAt, t.timerLevel = next, s.def.Levels
		s.setTimer(t)
	}
}

// setTimer sets a tenant's timer in its highest level, unless it is set there or higher.
func (s *accounts) setTimer(t *tenant) {
	if t.timerAt > s.clock.at && len(t.shares) > 0 && t.shares[0].level < t.timerLevel {
		t.timerLevel = t.shares[0].level
		s.refills[t.timerLevel].Add(s.clock.timeOf(t.timerAt), t)
	}
}

// isThrottled reports whether a tenant has to wait for its rate, its budget or the end of a snooze.
func (s *accounts) isThrottled(t *tenant) bool { return t.nextStart > s.clock.at }

// isQueueThrottled reports the same for the whole queue.
func (s *accounts) isQueueThrottled() bool { return s.nextStart > s.clock.at }

// updateQueueStart derives from the queue's account when it may start a job.
func (s *accounts) updateQueueStart() {
	a := &s.state.Ledger.Queue
	s.nextStart = max(s.nextStartByRate(), budget(s.def.Limits.CostRate).nextStartAt(a), a.Snoozed)
}

// nextStartByRate returns from when on the queue's rate allows a start.
func (s *accounts) nextStartByRate() journal.Instant {
	return max(s.bucket.nextStartAt(&s.state.Ledger.Queue), s.ceiling.nextStartAt(s.state.Ledger.Starts))
}

// applyLimits applies the definition's limits to what the queue has spent.
func (s *accounts) applyLimits() {
	s.bucket, s.ceiling = newQueueLimiters(&s.def.Limits)
	if s.bucket.adapt(&s.state.Ledger.Queue, s.clock.at) {
		s.queueChanged = true
	}
	if budget(s.def.Limits.CostRate).adapt(&s.state.Ledger.Queue, s.clock.at) {
		s.queueChanged = true
	}
	s.updateQueueStart()
}

// applyPlan applies a tenant's plan to what it has spent.
func (s *accounts) applyPlan(t *tenant) {
	t.bucket = newTokenBucket(t.plan.Rate, t.plan.Burst)
	a := s.get(t.key)
	bucketChanged := t.bucket.adapt(&a, s.clock.at)
	budgetChanged := budget(t.plan.CostRate).adapt(&a, s.clock.at)
	if bucketChanged || budgetChanged {
		s.save(t, t.key, a)
	}
	s.updateNextStart(t)
}

// snoozeKey keeps all jobs of a key from starting for a while. It never shortens a snooze.
func (s *accounts) snoozeKey(t *tenant, key string, delay time.Duration) {
	a := s.get(key)
	a.Snoozed = max(a.Snoozed, s.clock.at.Add(delay))
	s.snoozedUntil = max(s.snoozedUntil, a.Snoozed)
	s.save(t, key, a)
	s.noteSnooze(key)
}

func (s *accounts) noteSnooze(key string) {
	if !slices.Contains(s.lastSnoozed, key) {
		s.lastSnoozed = slices.Insert(s.lastSnoozed[:min(len(s.lastSnoozed), maxListedSnoozes-1)], 0, key)
	}
}

// snoozeQueue is snoozeKey for all tenants.
func (s *accounts) snoozeQueue(delay time.Duration) {
	s.setQueueSnooze(max(s.state.Ledger.Queue.Snoozed, s.clock.at.Add(delay)))
}

// setQueueSnooze sets when the snooze of the whole queue ends. 0 ends it now.
func (s *accounts) setQueueSnooze(until journal.Instant) {
	s.state.Ledger.Queue.Snoozed, s.queueChanged = until, true
	s.updateQueueStart()
}

// isQuarantined reports whether all jobs of an account's tenant run alone.
func (s *accounts) isQuarantined(a *journal.Account) bool {
	return a.Blame > warningScore && s.isRecentCrash(a.Crashed)
}

// isRecentCrash reports whether a crash still counts against its tenant.
func (s *accounts) isRecentCrash(crash journal.Instant) bool {
	return crash != 0 && s.clock.at.Sub(crash) < crashRetention
}
