package counts

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/config"
)

// countTimeout bounds a count of delayed jobs. It outlasts the request that began the count, so that the next request finds the result.
const countTimeout = 30 * time.Second

// Delays counts the delayed jobs of a queue by level.
type Delays interface {
	Counts(ctx context.Context, def config.Queue) ([]uint64, error)
}

// DelayedAtLeader is the count that a leader takes on behalf of any agent. It returns nil if the count fails: [Delayed] then tries again
// at the agent that asked, which can report the error.
func DelayedAtLeader(ctx context.Context, delays Delays, def config.Queue) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	levels, err := delays.Counts(ctx, def)
	if err != nil {
		return nil
	}
	return levels
}

// Delayed returns the leader's count if it has the levels of def. Otherwise the leader is an older version, follows another definition or
// could not count, and Delayed counts by itself.
func Delayed(ctx context.Context, delays Delays, def config.Queue, fromLeader []uint64) ([]uint64, error) {
	if len(fromLeader) == def.Levels {
		return fromLeader, nil
	}
	return delays.Counts(ctx, def)
}
