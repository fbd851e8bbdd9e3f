package controls

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

// Every tenant may have a plan, so [Store.Queue] does not include plans. They are reported and read one tenant at a
// time.

// FollowPlans reports the plans that operators assign to tenants. It calls the callback for each tenant that already
// has an assigned plan, and again whenever an assignment changes. The callback must not block, and must not call the
// store or the bucket. Call FollowPlans only once.
func (s *Store) FollowPlans(follow func(queue, key string)) {
	s.bucket.Subscribe(planPrefix, func(e bucket.Entry) {
		c, err := decodeControl(e)
		switch {
		case errors.Is(err, errName), err != nil && !e.Deleted:
			s.log.Warn("a record in the coordination bucket has no effect", "record", e.Key, "error", err)
		case s.known.Load():
			s.log.Debug("the assigned plan of a tenant has changed", "queue", c.Queue, "key", *c.Key, "plan", c.Plan)
		}
		if !errors.Is(err, errName) {
			follow(c.Queue, *c.Key)
		}
	})
}

// Assign assigns a plan to a tenant, and blocks until the record is stored. It returns the same errors as [Store.Set].
func (s *Store) Assign(ctx context.Context, queue, key, plan string) (api.Said, error) {
	return s.put(ctx, Plan(queue, key), value{Plan: plan})
}
