package queue

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// Held says that messages wait because of a limit, as status shows it.
type Held = api.HeldBack

// Reasons that only [Queue.HeldBackFor] gives.
const (
	HeldByPause = "paused"
	HeldByOrder = "ordered"
)

// Pulse is what a queue does, as far as that is known without counting anything.
type Pulse struct {
	Waiting  int    `json:"waiting"`         // for their first attempt, or for another one that is due
	Later    int    `json:"later,omitempty"` // back off
	InFlight int    `json:"in_flight"`
	Started  uint64 `json:"started"` // messages handed out since this leader began
	Acked    uint64 `json:"acked,omitempty"`
	Failed   uint64 `json:"failed,omitempty"`
	Held     []Held `json:"held,omitempty"`
	// Suggestion is a sentence about a setting that would share the workers better; "" is none.
	Suggestion string `json:"suggestion,omitempty"`
}

// Pulse returns it, with what the most important limits hold back.
func (q *Queue) Pulse(now time.Time) *Pulse {
	held, u := q.HeldBack(now, 1), q.usage.queue
	return &Pulse{
		Waiting: q.waitingFrom(0), Later: countLater(&q.jobs.Counts), InFlight: q.jobs.InFlight(),
		Started: u.Started, Acked: u.Acked, Failed: u.Failed, Held: held, Suggestion: q.suggestion(),
	}
}

func countLater(c *jobs.Counts) int { return c.Count(jobs.BackingOff) + c.Count(jobs.GivenUp) }

// waitingFrom counts the waiting jobs of a level and all lower ones.
func (q *Queue) waitingFrom(level int) (n int) {
	for ; level < q.def.Levels; level++ {
		n += q.waitingIn(level)
	}
	return n
}

// HeldBack returns what waits because of a limit: first that of all, then those of at most so many tenants, the one with the most
// waiting first.
func (q *Queue) HeldBack(now time.Time, tenants int) (list []Held) {
	q.advance(now)
	q.recount()
	if h := q.queueHeld(q.def.Levels - 1); h != nil && h.Waiting > 0 {
		list = append(list, *h)
	}
	for _, t := range q.totals.byHeld.top(tenants) {
		list = append(list, *q.tenantHeld(t, q.tenantLimit(t)))
	}
	if q.keyed {
		return list
	}
	for _, key := range q.accounts.lastSnoozed {
		if h := q.accounts.snoozeHeld(key, q.jobs.Count(jobs.BackingOff)); h != nil && len(list) <= tenants {
			list = append(list, *h)
		}
	}
	return list
}

// HeldBackFor returns the rule that keeps a waiting job from starting; nil if it only waits for its turn or its backoff. Only the
// job's message says whether it waits for a lock: see [LockGate.HeldBack].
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
	limit := q.tenantLimit(t)
	if limit != "" && limit != api.HeldByLock && (limit != api.HeldByIsolation || t.quarantined || j != nil && j.Isolation != journal.Shared) {
		return q.tenantHeld(t, limit)
	}
	if s := q.shares[shareKey{a.Level, t.key}]; q.serial && j == nil && s != nil && s.jobs.Len() > s.jobs.Count(jobs.GivenUp) {
		return explain(Held{Key: &a.Key, Waiting: s.waiting(), Because: HeldByOrder}, "an earlier job has to finish first")
	}
	return q.queueHeld(a.Level)
}

// queueHeld returns the limit of the whole queue that holds a level; nil if there is none.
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
		return heldByCost(h, limits.CostRate, q.accounts.nextStart)
	case q.onlyHeadroomLeft(level):
		h = Held{Waiting: q.waitingFrom(1), Because: api.HeldByHeadroom, Limit: limits.Headroom}
		return explain(h, fmt.Sprintf("%d of %d in flight, and the remaining slots are reserved for the highest priority level (headroom)", out, limits.InFlight))
	}
	return nil
}

// tenantLimit names the limit that holds a tenant's jobs; "" if there is none.
func (q *Queue) tenantLimit(t *tenant) string {
	var a journal.Account
	if q.accounts.isThrottled(t) {
		a = q.accounts.get(t.key)
	}
	switch {
	case a.Snoozed > q.at:
		return api.HeldBySnooze
	case t.capped:
		return api.HeldByInFlight
	case t.bucket.nextStartAt(&a) > q.at:
		return api.HeldByRate
	case q.accounts.isThrottled(t):
		return api.HeldByCostRate
	case t.quarantined || t.sum(countIsolatedReady) > 0:
		return api.HeldByIsolation
	case t.blocked() > 0:
		return api.HeldByLock
	}
	return ""
}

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
		return heldByCost(h, t.plan.CostRate, t.nextStart)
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

func heldByCost(h Held, r config.CostRate, until journal.Instant) *Held {
	h.Because, h.Limit, h.Per, h.Until = api.HeldByCostRate, int(r.Cost), unitOf(r.Per), until.Time()
	return explain(h, fmt.Sprintf("the cost budget of %s per %s is spent", formatCount(h.Limit), h.Per))
}

func unitOf(period time.Duration) string { return config.Rate{Starts: 1, Per: period}.Unit() }

// explain completes a reason with its sentence.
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

// formatCount writes a number with a comma before each three digits.
func formatCount(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", formatCount(n/1000), n%1000)
}
