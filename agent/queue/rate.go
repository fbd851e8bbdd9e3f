package queue

import (
	"math/bits"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// This file has the arithmetic of the three kinds of limits over time. Their state is in the journal's ledger; see account.go.

// tokenBucket is the setting of a token bucket. The bucket itself is the time at which it will be full again: each start moves that on by the
// time between two starts, and there may be one as long as it is less than a burst ahead. The zero value allows any number.
type tokenBucket struct {
	tokenInterval time.Duration
	fillTime      time.Duration // the time in which an empty bucket fills
}

// newTokenBucket makes a pace of a rate. A burst of 0 is as many as start in a second, at least one.
func newTokenBucket(r config.Rate, burst int) tokenBucket {
	if r.Starts == 0 {
		return tokenBucket{}
	}
	starts := time.Duration(r.Starts)
	every := (r.Per + starts - 1) / starts // rounded up: rather too few
	if burst == 0 {
		burst = max(int(starts*time.Second/r.Per), 1)
	}
	fills, _ := mulDiv(int64(every), int64(burst), 1)
	return tokenBucket{every, time.Duration(fills)}
}

// nextStartAt returns from when on there may be a start.
func (p tokenBucket) nextStartAt(a *journal.Account) journal.Instant {
	if p.tokenInterval == 0 {
		return 0
	}
	return a.Full.Add(p.tokenInterval - p.fillTime)
}

// takeToken takes a token.
func (p tokenBucket) takeToken(a *journal.Account, now journal.Instant) {
	if p.tokenInterval > 0 {
		a.Full = max(a.Full, now).Add(p.tokenInterval)
	}
}

// refund returns the token of a start, and reports whether it did. After the time between two starts the bucket may have replaced it.
func (p tokenBucket) refund(a *journal.Account, ago time.Duration) bool {
	if ago >= p.tokenInterval || a.Full == 0 {
		return false
	}
	a.Full = a.Full.Add(-p.tokenInterval)
	return true
}

// adapt adapts a bucket to a new pace, under which it is empty at worst. It reports whether that changed anything.
func (p tokenBucket) adapt(a *journal.Account, now journal.Instant) bool {
	empty := now.Add(p.fillTime)
	if p.tokenInterval == 0 || a.Full <= empty {
		return false
	}
	a.Full = empty
	return true
}

// tokensLeft returns how many jobs may start now.
func (p tokenBucket) tokensLeft(a *journal.Account, now journal.Instant) int64 {
	return max(int64((p.fillTime-max(a.Full.Sub(now), 0))/p.tokenInterval), 0)
}

// capToBurst limits a number of jobs to a burst.
func (p tokenBucket) capToBurst(n int) int {
	if p.tokenInterval == 0 {
		return n
	}
	return min(n, int(p.fillTime/p.tokenInterval))
}

// ceiling allows a number of starts in any window. Starts are counted in short stretches, and each counts until a window after the end of
// its stretch. The zero value allows any number.
type ceiling struct {
	limit  int
	window time.Duration
}

const (
	// intervalsPerWindow is how many stretches fit into a window. It is less than journal.KeptStarts.
	intervalsPerWindow = 128
	// A window is longer than the period by 1/marginDivisor, or by maxMargin: jobs reach their handlers after uneven delays.
	marginDivisor = 20
	maxMargin     = time.Second
	// Under a ceiling, at most 1/burstDivisor of a period's starts happen at once. That bounds the excess after a longer delay.
	burstDivisor = 5
)

// newQueueLimiters returns what enforces the rate of a whole queue: a token bucket if it has a burst, otherwise a ceiling and a small bucket that
// spreads the starts over the period.
func newQueueLimiters(l *config.Limits) (tokenBucket, ceiling) {
	r := l.Rate
	p := newTokenBucket(r, l.Burst)
	if r.Starts == 0 || l.Burst > 0 {
		return p, ceiling{}
	}
	return newTokenBucket(r, p.capToBurst((r.Starts+burstDivisor-1)/burstDivisor)), ceiling{r.Starts, r.Per + min(r.Per/marginDivisor, maxMargin)}
}

// nextStartAt returns from when on there may be a start.
func (c ceiling) nextStartAt(log []journal.Starts) journal.Instant {
	left := c.limit
	for i := len(log) - 1; i >= 0 && c.limit > 0; i-- {
		if left -= log[i].Count; left <= 0 {
			return log[i].Last.Add(c.window)
		}
	}
	return 0
}

// countStart returns the newest stretch after one more start.
func (c ceiling) countStart(log []journal.Starts, now journal.Instant) journal.Starts {
	if n := len(log); n > 0 && now.Sub(log[n-1].First) < c.window/intervalsPerWindow {
		last := log[n-1]
		return journal.Starts{First: last.First, Last: max(last.Last, now), Count: last.Count + 1}
	}
	return journal.Starts{First: now, Last: now, Count: 1}
}

// budget is a cost rate. It holds one period's worth and refills evenly. The zero value allows any cost.
type budget config.CostRate

// spend charges a cost, into debt if need be, or refunds a negative one.
func (b budget) spend(a *journal.Account, now journal.Instant, cost int64) {
	if b.Cost == 0 {
		return
	}
	refilled, _ := mulDiv(max(int64(now-a.SpentAt), 0), b.Cost, int64(b.Per))
	if refilled >= a.Spent {
		a.Spent, a.SpentAt = 0, now
	} else {
		a.Spent, a.SpentAt = a.Spent-refilled, b.refilledAt(a, refilled) // a part of a unit stays in the time
	}
	a.Spent, a.Budget, a.BudgetPer = min(max(a.Spent+cost, 0), saturated), b.Cost, b.Per
}

// capDebt cuts a debt to one period's worth, and returns the rest.
func (b budget) capDebt(a *journal.Account) int64 {
	if b.Cost == 0 {
		return 0
	}
	rest := max(a.Spent-2*b.Cost, 0)
	a.Spent -= rest
	return rest
}

// adapt carries what was spent under another budget over to this one, under which it is a period's debt at worst. It reports whether that
// changed anything.
func (b budget) adapt(a *journal.Account, now journal.Instant) bool {
	before := budget{Cost: a.Budget, Per: a.BudgetPer}
	if a.Spent == 0 || b.Cost == 0 || before == b { // without a budget, the account runs out by itself
		return false
	}
	before.spend(a, now, 0)
	b.spend(a, now, 0)
	b.capDebt(a)
	return true
}

// remaining returns what may still be spent; below zero, a debt.
func (b budget) remaining(a journal.Account, now journal.Instant) int64 {
	b.adapt(&a, now)
	b.spend(&a, now, 0)
	return b.Cost - a.Spent
}

// nextStartAt returns from when on the budget is positive.
func (b budget) nextStartAt(a *journal.Account) journal.Instant {
	if a.Spent < b.Cost {
		return 0
	}
	return b.refilledAt(a, a.Spent-b.Cost+1)
}

// refilledAt returns when so much of what was spent is back.
func (b budget) refilledAt(a *journal.Account, cost int64) journal.Instant {
	if b.Cost == 0 {
		return 0
	}
	d, rest := mulDiv(cost, int64(b.Per), b.Cost)
	return a.SpentAt.Add(time.Duration(d + min(rest, 1)))
}

// saturated bounds costs and durations. As a duration it is 73 years.
const saturated = 1 << 61

// mulDiv returns a × b / c and the remainder, for numbers that are not negative. It saturates.
func mulDiv(a, b, c int64) (quotient, rest int64) {
	high, low := bits.Mul64(uint64(a), uint64(b))
	if high >= uint64(c) {
		return saturated, 0
	}
	quo, rem := bits.Div64(high, low, uint64(c))
	return int64(min(quo, saturated)), int64(rem)
}
