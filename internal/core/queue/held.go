package queue

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Held is a status entry that says which limit keeps how many jobs from starting.
type Held = api.HeldBack

// Values of Held.Because that [Queue.HeldBackFor] can return. [Queue.HeldBack] reports only the pauses of kinds.
const (
	HeldByPause = holds.NamePaused
	HeldByOrder = holds.NameOrdered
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
	Stall      Stall  `json:"stall,omitzero"`
}

// Pulse returns a summary of the queue's activity. It reports the queue-wide limit that holds jobs back, if any, and
// the limit of the tenant with the most jobs held back.
func (q *Queue) Pulse(now time.Time) *Pulse {
	held, u := q.HeldBack(now, 1), q.usage.queue
	return &Pulse{
		Waiting: q.waitingFrom(0), Later: countLater(&q.jobs.Counts), InFlight: q.jobs.InFlight(),
		Started: u.Started, Acked: u.Acked, Failed: u.Failed, Held: held, AtShare: q.AtShare(), Suggestion: q.suggestion(true),
		AwaitingRoom: q.roomWaits.len(), Stall: q.describeStall(),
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
	if limits := q.queueHolds(q.def.Levels-1) &^ holds.Pauses; limits != 0 {
		if h := q.describeQueueHold(limits.First()); h.Waiting > 0 {
			list = append(list, *h)
		}
	}
	for _, t := range q.totals.byHeld.top(tenants) {
		limits := q.holdsAmong(t) &^ holds.Pauses
		if !q.keyed && q.queueHolds(0).Has(holds.SingleConsumer) { // the queue's entry says the same
			limits &^= holds.Order.If(true)
		}
		if limits != 0 {
			list = append(list, *q.describeTenantHold(limits.First(), t))
		}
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
// [Queue.HeldBackOf] if the message is at hand.
func (q *Queue) HeldBackFor(now time.Time, seq uint64, subject string) *Held {
	q.advance(now)
	q.reviewSpare()
	a := AddressOf(&q.def, subject)
	t, set := q.tenantOf(a.Key), holds.QueuePaused.If(q.paused)
	if t != nil {
		set |= holds.TenantSnoozed.If(q.accounts.get(a.Key).Snoozed > q.at) // also if tenants are not tracked separately
		if s := q.shares[shareKey{a.Level, t.key}]; s != nil {
			set |= q.jobHolds(s, seq)
		}
	}
	switch {
	case set == 0:
		return nil
	case set.First().Row().Scope == holds.OfQueue:
		return q.describeQueueHold(set.First())
	case set.First() == holds.TenantSnoozed:
		return q.accounts.snoozeHeld(a.Key, max(t.waiting(), 1))
	case set.First() == holds.Order: // an order applies within one level
		return heldByOrder(Held{Key: &a.Key, Waiting: q.shares[shareKey{a.Level, t.key}].waiting()})
	}
	return q.describeTenantHold(set.First(), t)
}

// HeldBackOf is like [Queue.HeldBackFor], but also checks the job's kind and lock. If several reasons apply, it prefers a
// pause, because a pause lasts longest. Next it prefers the job's lock, because that is more specific than a limit. The
// reason that the job's tenant names is then in Held.Also.
func (q *Queue) HeldBackOf(now time.Time, m *Message) *Held {
	general, own := q.HeldBackFor(now, m.Seq, m.Line), q.locks.HeldBack(m)
	switch {
	case own == nil, general != nil && general.Because == HeldByPause:
		return general
	case general != nil:
		own.Also = general.Because
	case own.Kind != "" && q.locks.table.IsContending(m.Seq):
		own.Also = api.HeldByLock
	}
	return own
}

// describeQueueHold builds the status entry for a reason that applies to the whole queue.
func (q *Queue) describeQueueHold(reason holds.Reason) *Held {
	limits, out := &q.def.Limits, q.jobs.InFlight()
	h := Held{Waiting: q.waitingFrom(0), Because: reason.Row().Name}
	switch reason {
	case holds.QueueSnoozed:
		h.Waiting += countLater(&q.jobs.Counts)
		return q.accounts.heldBySnooze(h, "the queue is", q.accounts.throttle.snooze)
	case holds.QueueInFlight:
		return heldByCap(h, out, limits.InFlight)
	case holds.SingleConsumer:
		return explain(h, "the single active consumer runs one job at a time")
	case holds.QueueRate:
		return heldByRate(h, limits.Rate, q.accounts.throttle.rate)
	case holds.QueueBudget:
		return heldByCost(h, budgetOfQueue(limits), q.accounts.throttle.budget)
	case holds.JournalFull:
		return explain(h, q.JournalProblem())
	case holds.Headroom:
		h.Waiting, h.Limit = q.waitingFrom(1), limits.Headroom
		return explain(h, fmt.Sprintf("%d of %d in flight, and the remaining slots are reserved for the highest priority level (headroom)", out, limits.InFlight))
	}
	return explain(h, "the queue is "+h.Because)
}

// countHeld returns how many of the tenant's jobs a reason applies to.
func (t *tenant) countHeld(reason holds.Reason) int {
	switch reason {
	case holds.TenantSnoozed: // the job that asked for the snooze may be the tenant's only job
		return t.waiting() + t.sum(countLater)
	case holds.Lock:
		return t.blocked()
	case holds.Isolation:
		return t.sum(countIsolatedReady)
	case holds.SlowStart, holds.SpareSlots: // its urgent levels may be free to start
		held := 0
		for _, s := range t.shares {
			if s.slotHolds().Has(reason) {
				held += s.waiting()
			}
		}
		return held
	}
	return t.waiting()
}

// describeTenantHold builds the status entry for a reason that applies to some or all of a tenant's jobs.
func (q *Queue) describeTenantHold(reason holds.Reason, t *tenant) *Held {
	h := Held{Waiting: t.countHeld(reason), Because: reason.Row().Name}
	if key := t.key; q.keyed {
		h.Key = &key
	}
	switch reason {
	case holds.TenantSnoozed:
		return q.accounts.snoozeHeld(t.key, h.Waiting)
	case holds.TenantInFlight:
		return heldByCap(h, t.inFlight(), t.maxInFlight)
	case holds.TenantRate:
		return heldByRate(h, t.plan.Rate, t.nextStart)
	case holds.TenantBudget:
		return heldByCost(h, budgetOfPlan(&t.plan), t.nextStart)
	case holds.TenantStorage:
		store, pressure := q.storage.tenants[t.key].worst()
		return explain(h, "it "+q.explainShare(t.key, store, pressure))
	case holds.Quarantine:
		return explain(h, "the tenant's jobs keep crashing workers, so they run one at a time on an empty worker")
	case holds.Isolation:
		return explain(h, "these jobs were running when a worker crashed, so they need a worker that can run them in isolation")
	case holds.Lock:
		return explain(h, "other jobs hold the locks that these jobs need")
	case holds.Order:
		return heldByOrder(h)
	case holds.SlowStart:
		h.Limit = q.slowStartLimit(t)
		return explain(h, fmt.Sprintf("%s, and may use %d until one of its slow jobs succeeds (slow_start)", q.describeSlots(t), h.Limit))
	case holds.SpareSlots:
		h.Limit = q.spare.rule.Kept(q.wholeSlots())
		leaves := "leaves"
		if q.freeSlots(0)-q.spare.fleet.Others().Counted < h.Limit {
			leaves = "takes no more until that leaves"
		}
		return explain(h, fmt.Sprintf("%s, and %s %d free for other tenants (spare_slots)", q.describeSlots(t), leaves, h.Limit))
	}
	return explain(h, "the tenant is "+h.Because)
}

// describeSlots says how many of the workers' slots a tenant uses, and how many the jobs of other queues hold.
func (q *Queue) describeSlots(t *tenant) string {
	others := q.spare.fleet.Others()
	if others.Running == 0 || q.slots() == q.def.Limits.InFlight {
		return fmt.Sprintf("it uses %d of %d slots", t.inFlight(), q.slots())
	}
	return fmt.Sprintf("it uses %d of %d slots while other queues use %d", t.inFlight(), q.slots()+others.Running-others.Counted, others.Running)
}

func heldByOrder(h Held) *Held {
	h.Because = HeldByOrder
	return explain(h, "an earlier job has to finish first")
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
