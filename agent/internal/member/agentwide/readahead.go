package agentwide

import (
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/internal/core/backlog"
)

// ReadAheadBytes is how many bytes all queues of an agent may read ahead together.
const ReadAheadBytes = 32 << 20

// ReadAhead divides an agent's read-ahead memory evenly among the queues that it leads and that have a backlog. The
// zero value is ready to use. It is safe for concurrent use.
type ReadAhead struct{ queues atomic.Int64 }

// ReadShare records whether one queue's leader has claimed a share of the agent's [ReadAhead] memory.
type ReadShare struct{ claimed bool }

// Update claims a share of pool if claim is true, and releases it otherwise. It returns the current size of a share in
// bytes. If pool is nil, it returns the default limit for one queue.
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
