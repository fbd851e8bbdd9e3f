package agentwide

import (
	"sync/atomic"

	"github.com/fairlead/fairlead/agent/internal/backlog"
)

// ReadAheadBytes is how many bytes all queues of an agent may read ahead together.
const ReadAheadBytes = 32 << 20

// ReadAhead divides an agent's memory for reading ahead evenly among the queues that it leads and that have a backlog. The zero
// value is ready to use, and safe for several goroutines.
type ReadAhead struct{ queues atomic.Int64 }

// ReadShare is one leader's claim on it.
type ReadShare struct{ claimed bool }

// Update claims or releases a share, and returns its size in bytes. A nil pool has no limit of its own.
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
