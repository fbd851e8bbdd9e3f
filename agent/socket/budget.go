package socket

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"
)

// budgetPatience is how long a request waits for its part of a budget.
const budgetPatience = 25 * time.Second

// budget is memory for which requests take turns. A request uses one budget at most.
type budget struct {
	*semaphore.Weighted
	size int64
}

func newBudget(size int64) *budget { return &budget{semaphore.NewWeighted(size), size} }

// reserve takes bytes of a budget until the request ends. It waits while other requests have them.
func (x *exchange) reserve(b *budget, bytes int64) error {
	bytes = min(bytes, b.size)
	ctx, cancel := context.WithTimeout(x.r.Context(), budgetPatience)
	defer cancel()
	if b.Acquire(ctx, bytes) != nil {
		return overloaded("too many large requests at the same time: try again")
	}
	x.unreserve = func() { b.Release(bytes) }
	return nil
}
