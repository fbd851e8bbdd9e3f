package queue

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// With a cost_burst, the jobs that start in any one period may cost at most the amount, the burst and one more job. The
// budget alone ensures that only without refunds, because jobs of earlier periods can refill it again and again. So such
// an account also records costs by the time at which their jobs started, and that record is checked after a refund.

// costIntervals is the number of intervals into which a period is divided. The record can overstate a period by one
// interval, which costs about 3 % of the rate.
const costIntervals = 32

func (b budget) interval() time.Duration { return (b.Per + costIntervals - 1) / costIntervals }

// windowOf returns the account's record, or nil if it has none that fits this budget.
func (b budget) windowOf(a *journal.Account) *journal.CostWindow {
	if w := a.Window; b.burst > 0 && w != nil && w.Interval == b.interval() {
		return w
	}
	return nil
}

// recordCost adds a cost to the interval in which its job started. A negative cost is a refund. Pass 0 if the start is
// unknown: the record then keeps the declared cost.
func (b budget) recordCost(a *journal.Account, now, started journal.Instant, cost int64) {
	if b.burst == 0 || b.Cost == 0 {
		a.Window = nil
		return
	}
	interval := journal.Instant(b.interval())
	w := journal.CostWindow{Interval: b.interval(), Newest: now - now%interval}
	var costs [costIntervals + 1]int64
	if old := b.windowOf(a); old != nil {
		w.Newest, w.Refunded = max(w.Newest, old.Newest), old.Refunded // an earlier leader's clock may have been ahead
		copy(costs[min((w.Newest-old.Newest)/interval, costIntervals+1):], old.Costs)
	}
	if age := max(w.Newest/interval-started/interval, 0); age <= costIntervals {
		costs[age] = max(costs[age]+cost, 0)
	}
	if cost < 0 {
		w.Refunded = now
	}
	used := len(costs)
	for used > 0 && costs[used-1] == 0 {
		used--
	}
	w.Costs = slices.Clone(costs[:used])
	a.Window = &w
}

// windowOpensAt returns the earliest time at which the account's record allows another start, or 0 if it sets no limit.
func (b budget) windowOpensAt(a *journal.Account) journal.Instant {
	w := b.windowOf(a)
	if w == nil || w.Refunded == 0 {
		return 0
	}
	left := b.Cost + b.burst
	for age, cost := range w.Costs {
		if left -= cost; left <= 0 {
			end := w.Newest.Add(time.Duration(1-age) * w.Interval)
			return min(end, w.Refunded.Add(b.surplusLife())).Add(b.Per)
		}
	}
	return 0
}

// windowExpiresAt returns the time from which the account's record no longer matters.
func (b budget) windowExpiresAt(a *journal.Account) journal.Instant {
	if w := b.windowOf(a); w != nil {
		return w.Newest.Add(w.Interval + b.Per)
	}
	return 0
}
