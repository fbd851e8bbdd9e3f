package agent

import (
	"context"
	"time"
)

// countLimit bounds a count of delayed messages. It outlasts the request that began it, so that the next one finds the result.
const countLimit = 30 * time.Second

// countDelayed counts a queue's delayed messages by level, on behalf of any agent. It returns nil if that fails.
func (a *Agent) countDelayed(name string) []uint64 {
	ctx, cancel := context.WithTimeout(a.background, countLimit)
	defer cancel()
	def, _ := a.followed(name)
	levels, err := a.client.Delays.Counts(ctx, def)
	if err != nil {
		return nil // the asking agent tries by itself, and reports the error
	}
	return levels
}
