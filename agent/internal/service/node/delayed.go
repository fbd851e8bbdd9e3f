package node

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/config"
)

// countTimeout bounds a count of delayed jobs. It outlasts the request that began the count, so that the next request finds the result.
const countTimeout = 30 * time.Second

// countDelayed counts a queue's delayed jobs by level. The leader does that on behalf of any agent. It returns nil if the count fails.
// [Node.DelayedCounts] then tries again at the agent that asked, which can report the error.
func (n *Node) countDelayed(queue string) []uint64 {
	def, _ := n.Definition(queue)
	ctx, cancel := context.WithTimeout(n.Life, countTimeout)
	defer cancel()
	levels, err := n.Client.Delays.Counts(ctx, def)
	if err != nil {
		return nil
	}
	return levels
}

// DelayedCounts returns the number of delayed jobs at each level of a queue. It uses fromLeader if that has the levels of def. Otherwise
// the leader is an older version, follows another definition or could not count, and this agent counts by itself.
func (n *Node) DelayedCounts(ctx context.Context, def config.Queue, fromLeader []uint64) ([]uint64, error) {
	if len(fromLeader) == def.Levels {
		return fromLeader, nil
	}
	return n.Client.Delays.Counts(ctx, def)
}
