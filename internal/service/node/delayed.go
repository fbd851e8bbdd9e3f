package node

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/config"
)

// countTimeout is the timeout for counting a queue's delayed jobs. It is longer than the timeout of the request that
// starts the count, so the next request can use the result.
const countTimeout = 30 * time.Second

// countDelayed returns the number of delayed jobs at each priority level of a queue. The queue's leader calls it to
// answer a request from any agent. It returns nil if the count fails. The requesting agent then counts the jobs itself
// in [Node.DelayedCounts], where it can report the error.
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

// DelayedCounts returns the number of delayed jobs at each priority level of a queue. It returns fromLeader, the
// leader's counts, if they have one entry for each level of def. Otherwise it counts the jobs itself, because the
// leader uses another definition, or failed to count.
func (n *Node) DelayedCounts(ctx context.Context, def config.Queue, fromLeader []uint64) ([]uint64, error) {
	if len(fromLeader) == def.Levels {
		return fromLeader, nil
	}
	return n.Client.Delays.Counts(ctx, def)
}
