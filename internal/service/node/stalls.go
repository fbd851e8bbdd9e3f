package node

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// stallAfter is the time that the messages about a stall spell out.
const stallAfter = 5 * time.Minute

// StallWarning returns why the named queue's runnable jobs have not started for five minutes, or "". at is the queue's pulse.
// A warning fails health checks, so there is none while the running jobs may be healthy.
func (n *Node) StallWarning(name string, at *queue.Pulse) string {
	if text, isWarning := n.describeStall(name, at); isWarning {
		return text
	}
	return ""
}

// describeStall describes the named queue's stall, or returns "". The leader words what concerns the queue's own slots.
// Only an agent knows the workers, and their other queues.
func (n *Node) describeStall(name string, at *queue.Pulse) (text string, isWarning bool) {
	switch {
	case at.Stall.Warning != "" || !at.Stall.Waiting:
		return at.Stall.Warning, true
	case at.InFlight > 0:
		return fmt.Sprintf("queue %s: no job has started or ended for five minutes, while more jobs wait. %s", name, at.Stall.Holders), false
	}
	if !n.HasWorker(name) {
		return fmt.Sprintf("queue %s: jobs have waited for five minutes, and no worker asks for them. Start a worker, restart one whose handlers hang, or pause the queue while it is meant to have none", name), true
	}
	for settings, c := range n.Readers(name) {
		status := c.Status()
		if time.Since(status.LastDelivery) < stallAfter {
			return "", false // a worker goes on, and only prefers other queues
		}
		for _, other := range settings.Queues {
			// A queue with a warning of its own already names the holders.
			if stall := n.Member(other).Position().Stall; status.InFlight > 0 && !isWarning && stall.Holders != "" && stall.Warning == "" {
				text = fmt.Sprintf("queue %s: no job has started for five minutes, because its workers are stuck in queue %s. %s", name, other, stall.Holders)
				isWarning = !stall.WithinTimeout
			}
		}
	}
	return text, isWarning
}

// HasWorker reports whether a worker of any agent asks for the named queue's jobs, or runs jobs and will ask again.
func (n *Node) HasWorker(name string) bool {
	workers, _ := n.Group.Rivals(name, "")
	return len(workers) > 0
}

// logStall logs the beginning and the end of a queue's stall. It returns whether the queue is stalled now.
func (n *Node) logStall(name string, at *queue.Pulse, was bool) bool {
	warning, _ := n.describeStall(name, at)
	if warning != "" && !was {
		n.Log.Warn("a queue has stalled", "queue", name, "warning", warning)
	} else if warning == "" && was {
		n.Log.Info("the stall of a queue is over", "queue", name)
	}
	return warning != ""
}
