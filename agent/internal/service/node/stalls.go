package node

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/queue"
)

// StallWarning returns why the named queue's runnable jobs have not started for five minutes, or "". at is the queue's pulse.
// The leader words the warning about the queue's own slots. Only an agent knows the workers, and their other queues.
func (n *Node) StallWarning(name string, at *queue.Pulse) string {
	if !at.Stall.Waiting || at.InFlight > 0 {
		return at.Stall.Warning
	}
	if workers, _ := n.Group.Rivals(name, ""); len(workers) == 0 {
		return fmt.Sprintf("queue %s: jobs have waited for five minutes, and no worker asks for them. Start a worker, restart one whose handlers hang, or pause the queue while it is meant to have none", name)
	}
	for settings, c := range n.Readers(name) {
		if c.Status().InFlight == 0 {
			continue
		}
		for _, other := range settings.Queues {
			// A queue with a warning of its own already names the holders.
			if stall := n.Member(other).Position().Stall; stall.Holders != "" && stall.Warning == "" {
				return fmt.Sprintf("queue %s: no job has started for five minutes, because its workers are stuck in queue %s. %s", name, other, stall.Holders)
			}
		}
	}
	return ""
}

// logStall logs the beginning and the end of a queue's stall. It returns whether the queue is stalled now.
func (n *Node) logStall(name string, at *queue.Pulse, was bool) bool {
	warning := n.StallWarning(name, at)
	if warning != "" && !was {
		n.Log.Warn("a queue has stalled", "queue", name, "warning", warning)
	} else if warning == "" && was {
		n.Log.Info("the stall of a queue is over", "queue", name)
	}
	return warning != ""
}
