package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/timers"
)

// accounts decides when the next job is allowed to start, given the rate limits, cost budgets and snoozes of the queue
// and of each tenant.
//
// The queue and each tenant have an account in [journal.Ledger], which records the amounts spent. An account changes in
// memory at once. It is written to the journal only once per batch of decisions, however many jobs were charged to it.
//
// Every change recomputes the time of the next allowed start, so the scheduler only has to compare that time with the
// clock. A caller that changes a tenant's account must then call Queue.refreshTenant.
type accounts struct {
	state *journal.State
	def   *config.Queue
	clock *clock
	keyed bool // the queue tracks tenants separately

	bucket   tokenBucket // the rate limit of the whole queue
	ceiling  ceiling
	throttle throttle               // of the whole queue
	refills  []timers.Heap[*tenant] // timers of throttled tenants, by each tenant's highest level

	changed              map[string]bool // tenants whose accounts have yet to be written to the journal
	queueChanged         bool
	firstChangedInterval journal.Instant // start of the oldest unwritten interval of Ledger.Starts; 0 if none

	expiries timers.Heap[string] // one expiry timer for each tenant that has an account
	// charged is the amount charged to the queue's budget for each attempt that costs more than one period's
	// budget.
	charged map[uint64]int64
	// chargedAt is when the declared cost was charged, for each attempt that has paused under a cost_burst.
	chargedAt    map[uint64]journal.Instant
	snoozedUntil journal.Instant // when the last of the tenants' snoozes ends
	// lastSnoozed lists recently snoozed tenants, the latest first. Status needs it if tenants are not tracked
	// separately.
	lastSnoozed []string
}

// maxListedSnoozes is the maximum length of accounts.lastSnoozed.
const maxListedSnoozes = 32

// newAccounts loads the accounts that the previous leader left in state, and sets their expiry timers.
func newAccounts(state *journal.State, def *config.Queue, clock *clock) *accounts {
	s := &accounts{state: state, def: def, clock: clock, changed: map[string]bool{}, charged: map[uint64]int64{}, chargedAt: map[uint64]journal.Instant{}}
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

// reset drops the timers of all tenants, because the queue is about to recreate its tenants.
func (s *accounts) reset(keyed bool) {
	s.keyed, s.refills = keyed, make([]timers.Heap[*tenant], s.def.Levels)
}

func (s *accounts) get(key string) journal.Account { return s.state.Ledger.Tenants[key] }

// dropExpired deletes one batch of expired tenant accounts, and returns true if no more are left to check. Deleting
// them loses nothing, because an expired account is equivalent to an empty one. The deletion is not written to the
// journal, because the next leader drops the same accounts by itself.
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

// erasedUntil returns how long the account must be kept because of an erasure of its tenant's data. The account is the
// record that the erasure has happened or is in progress. The result is a point in time, or 0 if there was no erasure.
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

// appendChanges appends to ops one journal operation for each account that has changed since the last call, and returns
// the extended slice.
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

// save stores a tenant's updated account, and marks it to be written to the journal. It then recomputes when the tenant
// can next start a job.
//
// The parameter t is the tenant's entry in the scheduler. If the queue does not track tenants separately, all keys use
// the same entry.
func (s *accounts) save(t *tenant, key string, a journal.Account) {
	b := budgetOfPlan(&t.plan)
	a.Expires = max(a.Full, a.Snoozed, b.refilledAt(&a, a.Spent), b.windowExpiresAt(&a), a.Crashed.Add(crashRetention), s.erasedUntil(&a))
	if _, known := s.state.Ledger.Tenants[key]; !known {
		s.expiries.Add(s.clock.timeOf(a.Expires), key)
	}
	s.state.Apply(&journal.Op{Kind: journal.Use, Line: key, Usage: &journal.Usage{Account: a}})
	s.changed[key] = true
	s.updateNextStart(t)
}

// updateNextStart recomputes two fields of the tenant from its account: the earliest time at which it can start a job,
// and whether it is quarantined for crashing workers. It sets a timer for the next moment at which one of the waits or the
// quarantine ends.
func (s *accounts) updateNextStart(t *tenant) {
	if !s.keyed {
		return
	}
	a, now := s.get(t.key), s.clock.at
	limits := throttleOfTenant(t, &a)
	t.nextStart = limits.end()
	t.quarantined = s.isQuarantined(&a)
	next := limits.easesAt(now)
	if next <= now && t.quarantined {
		next = a.Crashed.Add(crashRetention)
	}
	if next > now && (t.timerAt <= now || next < t.timerAt) {
		t.timerAt, t.timerLevel = next, int32(s.def.Levels)
		s.setTimer(t)
	}
}

// setTimer schedules the timer that ends a tenant's throttling or quarantine. Each priority level has its own heap of
// timers, and this timer goes into the heap of the highest level in which the tenant has jobs. setTimer does nothing if
// the timer is already in that heap or in that of a higher level.
func (s *accounts) setTimer(t *tenant) {
	if t.timerAt > s.clock.at && len(t.shares) > 0 && t.shares[0].level < int(t.timerLevel) {
		t.timerLevel = int32(t.shares[0].level)
		s.refills[t.timerLevel].Add(s.clock.timeOf(t.timerAt), t)
	}
}

// isThrottled reports whether the tenant has to wait for its rate limit, its cost budget or the end of a snooze.
func (s *accounts) isThrottled(t *tenant) bool { return t.nextStart > s.clock.at }

// updateQueueStart recomputes the earliest time at which the queue's own rate limit, cost budget and snooze allow a job
// to start.
func (s *accounts) updateQueueStart() {
	a := &s.state.Ledger.Queue
	s.throttle = throttle{a.Snoozed, s.nextStartByRate(), budgetOfQueue(&s.def.Limits).nextStartAt(a)}
}

// nextStartByRate returns the earliest time at which the queue's rate limit allows a job to start.
func (s *accounts) nextStartByRate() journal.Instant {
	return max(s.bucket.nextStartAt(&s.state.Ledger.Queue), s.ceiling.nextStartAt(s.state.Ledger.Starts))
}

// throttle holds the times until which an account's snooze, its rate limit and its cost budget keep jobs from starting.
type throttle struct{ snooze, rate, budget journal.Instant }

func (t throttle) end() journal.Instant { return max(t.snooze, t.rate, t.budget) }

// holds returns those of the given reasons that apply at now.
func (t throttle) holds(now journal.Instant, snooze, rate, budget holds.Reason) holds.Set {
	return snooze.If(t.snooze > now) | rate.If(t.rate > now) | budget.If(t.budget > now)
}

// easesAt returns when the strictest of the limits that apply at now ends, or 0 if none applies.
func (t throttle) easesAt(now journal.Instant) journal.Instant {
	for _, until := range [...]journal.Instant{t.snooze, t.rate, t.budget} {
		if until > now {
			return until
		}
	}
	return 0
}

func throttleOfTenant(t *tenant, a *journal.Account) throttle {
	return throttle{a.Snoozed, t.bucket.nextStartAt(a), budgetOfPlan(&t.plan).nextStartAt(a)}
}

// applyLimits rebuilds the queue's rate limiters from its definition, and adapts the queue's account to the new limits.
func (s *accounts) applyLimits() {
	s.bucket, s.ceiling = newQueueLimiters(&s.def.Limits)
	if s.bucket.adapt(&s.state.Ledger.Queue, s.clock.at) {
		s.queueChanged = true
	}
	if budgetOfQueue(&s.def.Limits).adapt(&s.state.Ledger.Queue, s.clock.at) {
		s.queueChanged = true
	}
	s.updateQueueStart()
}

// applyPlan rebuilds the tenant's token bucket from its plan, and adapts its account to the plan's rate and cost
// budget.
func (s *accounts) applyPlan(t *tenant) {
	t.bucket = newTokenBucket(t.plan.Rate, t.plan.Burst)
	a := s.get(t.key)
	bucketChanged := t.bucket.adapt(&a, s.clock.at)
	budgetChanged := budgetOfPlan(&t.plan).adapt(&a, s.clock.at)
	if bucketChanged || budgetChanged {
		s.save(t, t.key, a)
	}
	s.updateNextStart(t)
}

// snoozeKey snoozes one tenant, so that none of its jobs starts until the delay has passed. It never shortens an
// existing snooze.
func (s *accounts) snoozeKey(t *tenant, key string, delay time.Duration) {
	a := s.get(key)
	a.Snoozed = max(a.Snoozed, s.clock.at.Add(delay))
	s.snoozedUntil = max(s.snoozedUntil, a.Snoozed)
	s.save(t, key, a)
	s.noteSnooze(key)
}

// noteSnooze adds key to the front of the list of recently snoozed tenants, unless it is already listed.
func (s *accounts) noteSnooze(key string) {
	if !slices.Contains(s.lastSnoozed, key) {
		s.lastSnoozed = slices.Insert(s.lastSnoozed[:min(len(s.lastSnoozed), maxListedSnoozes-1)], 0, key)
	}
}

// snoozeQueue snoozes the whole queue, so that no job starts until the delay has passed. It never shortens an existing
// snooze.
func (s *accounts) snoozeQueue(delay time.Duration) {
	s.setQueueSnooze(max(s.state.Ledger.Queue.Snoozed, s.clock.at.Add(delay)))
}

// setQueueSnooze sets when the snooze of the whole queue ends. 0 ends it now.
func (s *accounts) setQueueSnooze(until journal.Instant) {
	s.state.Ledger.Queue.Snoozed, s.queueChanged = until, true
	s.updateQueueStart()
}

// isQuarantined reports whether the account's tenant has crashed workers so often that each of its jobs must run alone
// on a worker.
func (s *accounts) isQuarantined(a *journal.Account) bool {
	return a.Blame > warningScore && s.isRecentCrash(a.Crashed)
}

// isRecentCrash reports whether a crash at the given time still counts against its tenant. The time 0 means no crash.
func (s *accounts) isRecentCrash(crash journal.Instant) bool {
	return crash != 0 && s.clock.at.Sub(crash) < crashRetention
}
