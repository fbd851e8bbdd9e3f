package socket

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
)

// budgetTimeout is how long a request waits for its part of a budget.
const budgetTimeout = 25 * time.Second

// budget is memory for which requests take turns. A request uses one budget at most.
type budget struct {
	*semaphore.Weighted
	size int64
}

func newBudget(size int64) *budget { return &budget{semaphore.NewWeighted(size), size} }

// reserve takes bytes of a budget until the request ends. It waits while other requests have them. What the request has reserved before is
// given back first: two that wait while they hold a part could wait for each other.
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

// acquire waits for so many bytes, or for the whole budget if that is less, and returns how many it took.
func (b *budget) acquire(ctx context.Context, bytes int64) (int64, *api.Error) {
	bytes = min(bytes, b.size)
	ctx, cancel := context.WithTimeout(ctx, budgetTimeout)
	defer cancel()
	if b.Acquire(ctx, bytes) != nil {
		return 0, overloaded("the agent is handling too many large requests at the same time: try again")
	}
	return bytes, nil
}
