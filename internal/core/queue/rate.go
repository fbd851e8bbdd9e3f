package queue

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// This file has the arithmetic of the three limits over time: token buckets, ceilings and cost budgets. Their state is
// in [journal.Ledger], and account.go does the bookkeeping.

// tokenBucket holds the parameters of a token-bucket rate limit. The bucket's state is kept separately, as the time at
// which the bucket will be full again ([journal.Account.Full]). Each job start moves that time forward by
// tokenInterval. A start is allowed if the new time is at most fillTime in the future. The zero value allows any number
// of starts.
type tokenBucket struct {
	tokenInterval time.Duration
	fillTime      time.Duration // how long an empty bucket takes to fill
}

// newTokenBucket returns a bucket that refills at rate r and holds burst tokens. If burst is 0, it holds one second's
// worth of tokens, and at least one.
func newTokenBucket(r config.Rate, burst int) tokenBucket {
	if r.Starts == 0 {
		return tokenBucket{}
	}
	starts := time.Duration(r.Starts)
	every := (r.Per + starts - 1) / starts // round up, so that the rate is never exceeded
	if burst == 0 {
		burst = max(int(starts*time.Second/r.Per), 1)
	}
	fills, _ := mulDiv(int64(every), int64(burst), 1)
	return tokenBucket{every, time.Duration(fills)}
}

// nextStartAt returns the earliest time at which the account's token bucket has a token. It returns 0 if there is no
// rate limit.
func (p tokenBucket) nextStartAt(a *journal.Account) journal.Instant {
	if p.tokenInterval == 0 {
		return 0
	}
	return a.Full.Add(p.tokenInterval - p.fillTime)
}

// takeToken takes one token from the account's token bucket. It does not check that a token is available.
func (p tokenBucket) takeToken(a *journal.Account, now journal.Instant) {
	if p.tokenInterval > 0 {
		a.Full = max(a.Full, now).Add(p.tokenInterval)
	}
}

// refund puts back the token that an earlier job start took, and reports whether it did. The age argument is the time
// since that start. Once that time reaches tokenInterval, nothing is refunded, because the bucket might have refilled
// the token by then.
func (p tokenBucket) refund(a *journal.Account, age time.Duration) bool {
	if age >= p.tokenInterval || a.Full == 0 {
		return false
	}
	a.Full = a.Full.Add(-p.tokenInterval)
	return true
}

// adapt adjusts the account's token bucket after the rate limit has changed. If the account has used more than the new
// bucket holds, the excess is forgiven and the bucket is left empty. adapt reports whether the account has changed.
func (p tokenBucket) adapt(a *journal.Account, now journal.Instant) bool {
	empty := now.Add(p.fillTime)
	if p.tokenInterval == 0 || a.Full <= empty {
		return false
	}
	a.Full = empty
	return true
}

// tokensLeft returns how many tokens the account's bucket holds at the given time. The receiver must not be the zero
// tokenBucket.
func (p tokenBucket) tokensLeft(a *journal.Account, now journal.Instant) int64 {
	return max(int64((p.fillTime-max(a.Full.Sub(now), 0))/p.tokenInterval), 0)
}

// capToBurst returns n, or the bucket's capacity in tokens if that is smaller. The zero bucket returns n.
func (p tokenBucket) capToBurst(n int) int {
	if p.tokenInterval == 0 {
		return n
	}
	return min(n, int(p.fillTime/p.tokenInterval))
}

// ceiling is a sliding-window rate limit: it allows a fixed number of job starts in any window of time. Starts are not
// recorded individually, but counted in short intervals. All starts of an interval stop counting one window after the
// last of them. The zero value allows any number of starts.
type ceiling struct {
	limit  int
	window time.Duration
}

const (
	// intervalsPerWindow is the number of counting intervals in a ceiling's window. It must be less than
	// journal.KeptStarts.
	intervalsPerWindow = 128
	// A ceiling's window is longer than the rate's period by 1/marginDivisor, and by maxMargin at most, because jobs
	// reach their handlers after uneven delays.
	marginDivisor = 20
	maxMargin     = time.Second
	// Under a ceiling, at most 1/burstDivisor of a period's starts happen at once. That bounds the excess that handlers
	// see after a longer delay.
	burstDivisor = 5
)

// newQueueLimiters returns the two limiters that enforce the rate limit of a whole queue. If the limits set a burst,
// only the token bucket is used. Otherwise the ceiling (a sliding window) enforces the rate, and a small token bucket
// spreads the starts over the period.
func newQueueLimiters(l *config.Limits) (tokenBucket, ceiling) {
	r := l.Rate
	p := newTokenBucket(r, l.Burst)
	if r.Starts == 0 || l.Burst > 0 {
		return p, ceiling{}
	}
	return newTokenBucket(r, p.capToBurst((r.Starts+burstDivisor-1)/burstDivisor)), ceiling{r.Starts, r.Per + min(r.Per/marginDivisor, maxMargin)}
}

// nextStartAt returns the earliest time at which the sliding window allows another start, given the log of recent
// starts. It returns 0 if the log has fewer starts than the limit.
func (c ceiling) nextStartAt(log []journal.Starts) journal.Instant {
	left := c.limit
	for i := len(log) - 1; i >= 0 && c.limit > 0; i-- {
		if left -= log[i].Count; left <= 0 {
			return log[i].Last.Add(c.window)
		}
	}
	return 0
}

// countStart returns the entry that records one more job start in the log of recent starts. If the log's newest
// interval is still open, the result is that entry with its count increased. Otherwise it is the entry for a new
// interval. The log itself is not changed.
func (c ceiling) countStart(log []journal.Starts, now journal.Instant) journal.Starts {
	if n := len(log); n > 0 && now.Sub(log[n-1].First) < c.window/intervalsPerWindow {
		last := log[n-1]
		return journal.Starts{First: last.First, Last: max(last.Last, now), Count: last.Count + 1}
	}
	return journal.Starts{First: now, Last: now, Count: 1}
}

// budget limits the total cost of jobs per period. It refills evenly, up to its capacity. The zero value allows any
// cost.
type budget struct {
	config.CostRate
	burst int64 // the setting cost_burst, or its default for a queue's minute, or 0
}

// budgetOfQueue returns the budget of a whole queue. Providers set their quotas by the minute, and a budget that held a
// whole minute would admit twice its amount. So it holds one second's refill, unless cost_burst is set. That default is
// not part of the definition, whose hash must be the same in every release.
func budgetOfQueue(l *config.Limits) budget {
	if l.CostBurst == 0 && l.CostRate.Per == time.Minute {
		return pacedBudget(l.CostRate)
	}
	return budget{l.CostRate, l.CostBurst}
}

// pacedBudget returns the budget for a rate per minute that holds one second's refill.
func pacedBudget(r config.CostRate) budget { return budget{r, max(r.Cost/60, 1)} }

// surplusLife returns how long a refund may keep the balance above the capacity. A paced budget is smaller than many
// estimates, so it would otherwise lose most of each refund before the waiting jobs could spend it.
func (b budget) surplusLife() time.Duration {
	if b.Per == time.Minute && b == pacedBudget(b.CostRate) {
		return time.Second
	}
	return 0
}

func budgetOfPlan(p *config.Plan) budget { return budget{p.CostRate, p.CostBurst} }

// capacity returns the most that the budget can hold. That is one period's allowance, unless it has a burst.
func (b budget) capacity() int64 { return cmp.Or(b.burst, b.Cost) }

// spend charges a cost to the account, even if that leaves a debt. It first credits the amount that the budget has
// refilled so far. A negative cost is a refund.
func (b budget) spend(a *journal.Account, now journal.Instant, cost int64) {
	if b.Cost == 0 {
		return
	}
	refilled, _ := mulDiv(max(int64(now-a.SpentAt), 0), b.Cost, int64(b.Per))
	switch {
	case a.Spent < 0 && now.Sub(a.SpentAt) < b.surplusLife(): // a full budget does not refill
		if cost < 0 || a.Spent+cost >= 0 {
			a.SpentAt = now
		}
	case refilled >= a.Spent:
		a.Spent, a.SpentAt = 0, now
	default:
		a.Spent, a.SpentAt = a.Spent-refilled, b.refilledAt(a, refilled) // SpentAt lags behind now, which preserves the fraction of a unit
	}
	least := int64(0)
	if b.surplusLife() > 0 {
		least = b.capacity() - b.Cost
	}
	a.Spent = min(max(a.Spent+cost, least), saturated)
	a.Budget, a.BudgetPer, a.BudgetBurst = b.Cost, b.Per, b.burst
}

// capDebt reduces the account's debt to at most one period's allowance, and returns the amount written off.
func (b budget) capDebt(a *journal.Account) int64 {
	if b.Cost == 0 {
		return 0
	}
	rest := max(a.Spent-b.capacity()-b.Cost, 0)
	a.Spent -= rest
	return rest
}

// adapt converts an account from its previous cost budget to this one. It keeps the amount spent, but caps any debt at
// one period's allowance. It reports whether the account has changed.
func (b budget) adapt(a *journal.Account, now journal.Instant) bool {
	before := budget{config.CostRate{Cost: a.Budget, Per: a.BudgetPer}, a.BudgetBurst}
	if a.Spent == 0 || b.Cost == 0 || before == b { // without a budget, the account simply expires
		return false
	}
	before.spend(a, now, 0)
	if before.burst == 0 && before.Per == time.Minute && b == pacedBudget(before.CostRate) {
		// A leader of 1.4.0 has counted against a whole minute. Keep the balance, or the queue would stop for that long.
		a.Spent = max(a.Spent-(before.capacity()-b.capacity()), 0)
	}
	b.spend(a, now, 0)
	b.capDebt(a)
	return true
}

// remaining returns how much the account can still spend at the given time. A negative result is a debt.
func (b budget) remaining(a journal.Account, now journal.Instant) int64 {
	b.adapt(&a, now)
	b.spend(&a, now, 0)
	return b.capacity() - max(a.Spent, 0)
}

// nextStartAt returns the earliest time at which a job can start. That needs a positive balance, and room within the bound
// of cost_burst. It returns 0 if the account as recorded already allows a start.
func (b budget) nextStartAt(a *journal.Account) journal.Instant {
	if a.Spent < b.capacity() {
		return b.windowOpensAt(a)
	}
	return max(b.refilledAt(a, a.Spent-b.capacity()+1), b.windowOpensAt(a))
}

// refilledAt returns the time at which the budget will have refilled the given amount, counting from the account's
// SpentAt time. It returns 0 if there is no budget.
func (b budget) refilledAt(a *journal.Account, cost int64) journal.Instant {
	if b.Cost == 0 {
		return 0
	}
	d, rest := mulDiv(max(cost, 0), int64(b.Per), b.Cost)
	return a.SpentAt.Add(time.Duration(d + min(rest, 1)))
}

// saturated is the cap on costs and durations that prevents overflow. As a duration it is 73 years.
const saturated = 1 << 61

// mulDiv returns a × b / c and the remainder, without overflow in the product. The arguments must not be negative. The
// quotient is capped at the constant "saturated" (2^61).
func mulDiv(a, b, c int64) (quotient, rest int64) {
	high, low := bits.Mul64(uint64(a), uint64(b))
	if high >= uint64(c) {
		return saturated, 0
	}
	quo, rem := bits.Div64(high, low, uint64(c))
	return int64(min(quo, saturated)), int64(rem)
}
