package leader

import (
	"sync/atomic"

	"github.com/fairlead/fairlead/internal/core/backlog"
)

// ReadAheadBytes is how many bytes all queues of an agent may read ahead together.
const ReadAheadBytes = 32 << 20

// ReadAhead divides an agent's read-ahead memory evenly among the queues that it leads and that have a backlog. The
// zero value is ready to use. It is safe for concurrent use.
type ReadAhead struct{ queues atomic.Int64 }

// ReadShare records whether one queue is currently using a part of the memory that its agent has for reading messages
// ahead. See [ReadAhead].
type ReadShare struct{ claimed bool }

// Update records whether the queue needs a part of the agent's read-ahead memory, according to the claim flag. It
// returns how many bytes each queue that needs memory is currently allowed to use. If the pool is nil, it returns the
// default limit for one queue.
func (s *ReadShare) Update(pool *ReadAhead, claim bool) int {
	switch {
	case pool == nil:
		return backlog.DefaultLimit
	case claim && !s.claimed:
		pool.queues.Add(1)
	case !claim && s.claimed:
		pool.queues.Add(-1)
	}
	s.claimed = claim
	return min(backlog.DefaultLimit, ReadAheadBytes/int(max(pool.queues.Load(), 1)))
}
