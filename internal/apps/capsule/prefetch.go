package capsule

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// A free handler waits for a journal record before its next job. A worker avoids that wait if it holds further jobs. The
// leader counts those as running, so the capsule invites that only where they use up no limit, and only during a backlog.

const (
	// A backlog lasts for backlogLife after prefetchTakes takes in a row have left jobs waiting.
	prefetchTakes = 8
	backlogLife   = 100 * time.Millisecond
	// keptSlotsLife is how long workers keep a handler for quiet tenants after a leader has last kept a slot.
	keptSlotsLife = time.Minute
	// minHandlersToKeepOne is the size below which a worker would lose more by keeping a handler than it gains.
	minHandlersToKeepOne = 4
	// minAttemptsToPrefetch is the max_attempts from which a worker's crash does not count against its waiting jobs.
	minAttemptsToPrefetch = 3
)

// noteBacklog records what the latest take from s has shown about a backlog, and about slots for quiet tenants.
func (c *Capsule) noteBacklog(s *source, keepsSlots bool, now time.Time) {
	if keepsSlots {
		c.keptSlotsAt = now
	}
	if s.keepsSlots || s.fullTakes >= prefetchTakes {
		c.backlogAt = now
	}
}

// Prefetch says whether a worker with that many handlers may hold jobs that wait for one, or else why not.
func (c *Capsule) Prefetch(handlers int) api.Prefetch {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, s := range c.sources {
		switch obstacle := obstacleIn(&s.def); {
		case obstacle != "" && s.defined:
			return obstacle
		case s.advice != queue.NoAdvice:
			return api.NoPrefetchIsolation
		case c.standsBy(s):
			return api.NoPrefetchStandby
		}
	}
	keepsOne := now.Sub(c.keptSlotsAt) < keptSlotsLife
	switch {
	case !c.capacity.followsSessions:
		return api.NoPrefetchConcurrency
	case c.draining:
		return api.NoPrefetchDraining
	case c.isolating(now):
		return api.NoPrefetchIsolation
	case keepsOne && handlers < minHandlersToKeepOne:
		return api.NoPrefetchFewHandlers
	case now.Sub(c.backlogAt) >= backlogLife:
		return api.NoPrefetchBacklog
	case keepsOne:
		return api.PrefetchKeepOne
	}
	return api.PrefetchAll
}

// obstacleIn returns the setting of q that rules out jobs which wait in a worker, or "".
func obstacleIn(q *config.Queue) api.Prefetch {
	limitsJobs := q.Limits.InFlight > 0 || q.ConcurrencyPerKey > 0
	limitsStarts := q.Limits.Rate.Starts > 0 || q.Limits.CostRate.Cost > 0
	for _, p := range q.Plans { // order does not matter
		limitsJobs = limitsJobs || p.InFlight > 0
		limitsStarts = limitsStarts || p.Rate.Starts > 0 || p.CostRate.Cost > 0
	}
	switch {
	case q.SingleActiveConsumer, q.OrderedKeys:
		return api.NoPrefetchOrdering
	case limitsJobs:
		return api.NoPrefetchInFlight
	case limitsStarts:
		return api.NoPrefetchRate
	case q.Retry.MaxAttempts > 0 && q.Retry.MaxAttempts < minAttemptsToPrefetch:
		return api.NoPrefetchAttempts
	}
	return ""
}
