package controls

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/bucket"
)

// Every tenant may have a plan, so plans are no part of [Store.Queue]: they are told and read one by one.

// FollowPlans has follow told of each tenant whose plan is set already, and of each later change. It must not block, nor call the store
// or the bucket. Call it once.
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

// Assign writes the record of a tenant's plan, as [Store.Set] does.
func (s *Store) Assign(ctx context.Context, queue, key, plan string) (api.Said, error) {
	return s.put(ctx, Plan(queue, key), value{Plan: plan})
}

// HasPlans reports whether any tenant of a queue has an assigned plan. It costs in proportion to all that is in the bucket.
func (s *Store) HasPlans(queue string) bool { return len(s.bucket.List(planPrefix+queue+".")) > 0 }
