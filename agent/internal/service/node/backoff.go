package node

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/config"
)

type capsuleQueue struct{ capsule, queue string }

// backOffs records which capsules leave a queue to a consumer with a higher priority.
type backOffs struct {
	mu      sync.Mutex
	reasons map[capsuleQueue]string // describes that consumer; a capsule that does not back off has no entry
}

// UpdateBackOff has each capsule leave its queues to a capsule with a higher consumer priority, as long as that has an app: one of another
// agent, or another one of this agent.
func (n *Node) UpdateBackOff() {
	n.backOff.mu.Lock()
	defer n.backOff.mu.Unlock()
	configured := n.Settings().Capsules
	r := n.Roster() // second, because it has all that the settings have
	for _, cc := range slices.Concat(configured, r.AdHoc()) {
		for _, queue := range cc.Queues {
			key := capsuleQueue{cc.Name, queue}
			now, before := n.BackOffReason(cc, queue), n.backOff.reasons[key]
			if now == before {
				continue
			}
			log := n.Log.With("capsule", cc.Name, "queue", queue)
			if n.backOff.reasons[key] = now; now != "" {
				log.Info("backing off: a peer with a higher consumer priority serves the queue", "peer", now)
			} else {
				log.Info("no longer backing off: no peer with a higher consumer priority serves the queue any more", "peer", before)
			}
			r.Capsule(cc.Name).SetBackOff(queue, now != "")
		}
	}
}

// forgetBackOff forgets a capsule that has left the roster.
func (n *Node) forgetBackOff(capsule string) {
	n.backOff.mu.Lock()
	defer n.backOff.mu.Unlock()
	maps.DeleteFunc(n.backOff.reasons, func(key capsuleQueue, _ string) bool { return key.capsule == capsule })
}

// BackOffReason names the capsule to which cc leaves a queue: the highest one with a priority above that of cc; "" is none.
func (n *Node) BackOffReason(cc config.Capsule, queue string) (reason string) {
	if def, _ := n.Group.Definition(queue); def.SingleActiveConsumer {
		return "" // there the lease decides
	}
	highest := cc.ConsumerPriority
	rivals, _ := n.Group.Rivals(queue, cc.Name)
	for _, p := range rivals { // of equal ones the first
		if p.ConsumerPriority <= highest {
			continue
		}
		highest = p.ConsumerPriority
		of := "agent " + p.Agent
		if p.Agent == n.Settings().Agent.ID {
			of = "this agent"
		}
		reason = fmt.Sprintf("capsule %s of %s has consumer priority %d", p.Name, of, p.ConsumerPriority)
	}
	return reason
}
