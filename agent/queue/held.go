package queue

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// Held is a status entry that says which limit keeps how many jobs from starting.
type Held = api.HeldBack

// Values of Held.Because that [Queue.HeldBackFor] can return. [Queue.HeldBack] reports only the pauses of kinds.
const (
	HeldByPause = "paused"
	HeldByOrder = "ordered"
)

// Pulse is a summary of a queue's activity. It is cheap to compute, because it uses only counters that the leader
// already keeps.
type Pulse struct {
	Waiting  int           `json:"waiting"`         // jobs that wait for their first attempt, or for a retry that is due
	Later    int           `json:"later,omitempty"` // jobs that back off, or are about to become dead letters
	InFlight int           `json:"in_flight"`
	Started  uint64        `json:"started"` // jobs handed out since this leader began
	Acked    uint64        `json:"acked,omitempty"`
	Failed   uint64        `json:"failed,omitempty"`
	Held     []Held        `json:"held,omitempty"`
	AtShare  []api.AtShare `json:"at_share,omitempty"`
	// AwaitingRoom counts the jobs that have paused for room for a step; see [Queue.OfferRoom].
	AwaitingRoom int `json:"awaiting_room,omitempty"`
	// Suggestion is a sentence that recommends a setting that would share the workers more fairly, or "".
	Suggestion string `json:"suggestion,omitempty"`
}

// Pulse returns a summary of the queue's activity. It reports the queue-wide limit that holds jobs back, if any, and
// the limit of the tenant with the most jobs held back.
func (q *Queue) Pulse(now time.Time) *Pulse {
	held, u := q.HeldBack(now, 1), q.usage.queue
	return &Pulse{
		Waiting: q.waitingFrom(0), Later: countLater(&q.jobs.Counts), InFlight: q.jobs.InFlight(),
		Started: u.Started, Acked: u.Acked, Failed: u.Failed, Held: held, AtShare: q.AtShare(), Suggestion: q.suggestion(),
		AwaitingRoom: q.roomWaits.len(),
	}
}

// countLater counts the jobs in c that are backing off or are about to become dead letters.
func countLater(c *jobs.Counts) int { return c.Count(jobs.BackingOff) + c.Count(jobs.GivenUp) }

// waitingFrom counts the waiting jobs in the given level and in all levels of lower priority.
func (q *Queue) waitingFrom(level int) (n int) {
	for ; level < q.def.Levels; level++ {
		n += q.waitingIn(level)
	}
	return n
}

// HeldBack returns the limits that currently keep jobs from starting. The queue-wide limit comes first. The limits of
// individual tenants follow, ordered by each tenant's number of waiting jobs. The tenants argument caps the number of
// per-tenant entries, and that of the paused kinds, which come last.
func (q *Queue) HeldBack(now time.Time, tenants int) (list []Held) {
	q.advance(now)
	q.recount()
	if h := q.queueHeld(q.def.Levels - 1); h != nil && h.Waiting > 0 {
		list = append(list, *h)
	}
	for _, t := range q.totals.byHeld.top(tenants) {
		list = append(list, *q.tenantHeld(t, q.tenantLimit(t)))
	}
	if !q.keyed {
		for _, key := range q.accounts.lastSnoozed {
			if h := q.accounts.snoozeHeld(key, q.jobs.Count(jobs.BackingOff)); h != nil && len(list) <= tenants {
				list = append(list, *h)
			}
		}
	}
	return append(list, q.locks.heldKinds(tenants)...)
}

// HeldBackFor returns the rule that keeps the waiting job seq from starting, or nil if the job only waits for its turn
// or its backoff. It does not check locks, because that needs the job's message, which names the lock. Use
// [LockGate.HeldBack] for locks.
func (q *Queue) HeldBackFor(now time.Time, seq uint64, subject string) *Held {
	q.advance(now)
	a := AddressOf(&q.def, subject)
	t, j := q.tenantOf(a.Key), q.jobs.Get(seq)
	switch {
	case q.paused:
		return explain(Held{Waiting: q.waitingFrom(0), Because: HeldByPause}, "the queue is paused")
	case t == nil:
		return nil
	case q.isKeyPaused(a.Key):
		return explain(Held{Key: &a.Key, Waiting: t.waiting(), Because: HeldByPause}, "the tenant is paused")
	}
	if h := q.accounts.snoozeHeld(a.Key, max(t.waiting(), 1)); h != nil {
		return h
	}
	limit, exemption := q.tenantLimit(t), jobs.ExemptionOf(q.state.Back[seq].Past)
	passes := isExempt(exemption, limit) || limit == api.HeldByStorage && j != nil
	if limit != "" && !passes && limit != api.HeldByLock && (limit != api.HeldByIsolation || t.quarantined || j != nil && j.Isolation != journal.Shared) {
		return q.tenantHeld(t, limit)
	}
	if s := q.shares[shareKey{a.Level, t.key}]; q.serial && j == nil && s != nil && s.jobs.Len() > s.jobs.Count(jobs.GivenUp) {
		return explain(Held{Key: &a.Key, Waiting: s.waiting(), Because: HeldByOrder}, "an earlier job has to finish first")
	}
	if h := q.queueHeld(a.Level); h != nil && !isExempt(exemption, h.Because) {
		return h
	}
	return nil
}

// isExempt reports whether an exemption covers the limit with the given name.
func isExempt(e jobs.Exemption, limit string) bool {
	return limit == api.HeldByCostRate && e >= jobs.FromBudgets || limit == api.HeldByRate && e >= jobs.FromRates
}

// queueHeld returns the queue-wide limit that keeps jobs of the given level from starting, or nil if there is none.
func (q *Queue) queueHeld(level int) *Held {
	limits, out := &q.def.Limits, q.jobs.InFlight()
	h := Held{Waiting: q.waitingFrom(0)}
	switch snoozed := q.state.Ledger.Queue.Snoozed; {
	case snoozed > q.at:
		h.Waiting += countLater(&q.jobs.Counts)
		return q.accounts.heldBySnooze(h, "the queue is", snoozed)
	case limits.InFlight > 0 && out >= limits.InFlight:
		return heldByCap(h, out, limits.InFlight)
	case q.accounts.nextStartByRate() > q.at:
		return heldByRate(h, limits.Rate, q.accounts.nextStartByRate())
	case q.accounts.isQueueThrottled():
		return heldByCost(h, budgetOfQueue(limits), q.accounts.throttle.budget)
	case q.isJournalFull():
		h.Because = api.HeldByStorage
		return explain(h, q.JournalProblem())
	case q.onlyHeadroomLeft(level):
		h = Held{Waiting: q.waitingFrom(1), Because: api.HeldByHeadroom, Limit: limits.Headroom}
		return explain(h, fmt.Sprintf("%d of %d in flight, and the remaining slots are reserved for the highest priority level (headroom)", out, limits.InFlight))
	}
	return nil
}

// tenantLimit returns the name of the limit that keeps the tenant's jobs from starting, such as [api.HeldByRate], or ""
// if there is none.
func (q *Queue) tenantLimit(t *tenant) string {
	var a journal.Account
	if q.accounts.isThrottled(t) {
		a = q.accounts.get(t.key)
	}
	_, pressure := q.storage.tenants[t.key].worst()
	switch {
	case a.Snoozed > q.at:
		return api.HeldBySnooze
	case t.capped:
		return api.HeldByInFlight
	case t.bucket.nextStartAt(&a) > q.at:
		return api.HeldByRate
	case q.accounts.isThrottled(t):
		return api.HeldByCostRate
	case pressure > 0:
		return api.HeldByStorage
	case t.quarantined || t.sum(countIsolatedReady) > 0:
		return api.HeldByIsolation
	case t.blocked() > 0:
		return api.HeldByLock
	}
	return ""
}

// tenantHeld builds the status entry for a tenant whose jobs are held back. limit is a result of tenantLimit.
func (q *Queue) tenantHeld(t *tenant, limit string) *Held {
	h := Held{Waiting: t.waiting(), Because: limit}
	if key := t.key; q.keyed {
		h.Key = &key
	}
	switch {
	case limit == api.HeldBySnooze:
		return q.accounts.snoozeHeld(t.key, h.Waiting+t.sum(countLater))
	case limit == api.HeldByInFlight:
		return heldByCap(h, t.inFlight(), t.maxInFlight)
	case limit == api.HeldByRate:
		return heldByRate(h, t.plan.Rate, t.nextStart)
	case limit == api.HeldByCostRate:
		return heldByCost(h, budgetOfPlan(&t.plan), t.nextStart)
	case limit == api.HeldByStorage:
		return q.storageHeld(t.key, h.Waiting)
	case limit == api.HeldByLock:
		h.Waiting = t.blocked()
		return explain(h, "other jobs hold the locks that these jobs need")
	case t.quarantined:
		return explain(h, "the tenant's jobs keep crashing workers, so they run one at a time on an empty worker")
	}
	h.Waiting = t.sum(countIsolatedReady)
	return explain(h, "these jobs were running when a worker crashed, so they need a worker that can run them in isolation")
}

func heldByCap(h Held, out, limit int) *Held {
	h.Because, h.Limit = api.HeldByInFlight, limit
	return explain(h, fmt.Sprintf("%d of %d in flight", out, limit))
}

func heldByRate(h Held, r config.Rate, until journal.Instant) *Held {
	h.Because, h.Limit, h.Per, h.Until = api.HeldByRate, r.Starts, r.Unit(), until.Time()
	return explain(h, fmt.Sprintf("no more than %s may start per %s", formatCount(h.Limit), h.Per))
}

func heldByCost(h Held, b budget, until journal.Instant) *Held {
	h.Because, h.Limit, h.Per, h.Until = api.HeldByCostRate, int(b.Cost), unitOf(b.Per), until.Time()
	burst := ""
	if b.burst > 0 {
		burst = fmt.Sprintf(", with a cost_burst of %s,", formatCount(int(b.burst)))
	}
	return explain(h, fmt.Sprintf("the cost budget of %s per %s%s is spent", formatCount(h.Limit), h.Per, burst))
}

func unitOf(period time.Duration) string { return config.Rate{Starts: 1, Per: period}.Unit() }

// explain returns a copy of the status entry with its Says field filled in. That field is a sentence that gives the
// number of waiting jobs, followed by the given reason.
func explain(h Held, why string) *Held {
	noun, verb := "jobs", "are"
	if h.Waiting == 1 {
		noun, verb = "job", "is"
	}
	switch count := formatCount(h.Waiting); {
	case h.Key == nil:
		h.Says = fmt.Sprintf("%s %s %s waiting: %s", count, noun, verb, why)
	default:
		h.Says = fmt.Sprintf("%s has %s %s waiting: %s", cmp.Or(*h.Key, "(unkeyed)"), count, noun, why)
	}
	return &h
}

// formatCount formats n with commas as thousands separators, as in "12,345".
func formatCount(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", formatCount(n/1000), n%1000)
}
