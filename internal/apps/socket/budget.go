package socket

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
)

// budgetTimeout is how long a request waits to reserve memory from a budget.
const budgetTimeout = 25 * time.Second

// budget is a fixed amount of memory that requests reserve from, waiting if necessary. A request uses at most one
// budget.
type budget struct {
	*semaphore.Weighted
	size int64
}

func newBudget(size int64) *budget { return &budget{semaphore.NewWeighted(size), size} }

// reserve takes the given number of bytes from the memory budget b, and keeps them until the request ends. It waits if
// other requests have used up the budget. It first releases the request's previous reservation, because two requests
// could deadlock if each held memory while it waited for more.
func (x *exchange) reserve(b *budget, bytes int64) error {
	if x.releaseBudget != nil {
		x.releaseBudget()
		x.releaseBudget = nil
	}
	taken, refusal := b.acquire(x.r.Context(), bytes)
	if refusal != nil {
		return refusal
	}
	x.releaseBudget = func() { b.Release(taken) }
	return nil
}

// acquire reserves the given number of bytes, or the whole budget if that is smaller, and returns the amount reserved.
// It returns an overloaded error if ctx ends or budgetTimeout passes first.
func (b *budget) acquire(ctx context.Context, bytes int64) (int64, *api.Error) {
	bytes = min(bytes, b.size)
	ctx, cancel := context.WithTimeout(ctx, budgetTimeout)
	defer cancel()
	if b.Acquire(ctx, bytes) != nil {
		return 0, overloaded("the agent is handling too many large requests at the same time: try again")
	}
	return bytes, nil
}
