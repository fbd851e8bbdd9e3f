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
	mu     sync.Mutex
	behind map[capsuleQueue]string // describes that consumer; a capsule that does not back off has no entry
}

// ReviewBackOff has each capsule leave its queues to a capsule with a higher consumer priority, as long as that has an app: one of another
// agent, or another one of this agent.
func (n *Node) ReviewBackOff() {
	n.backOff.mu.Lock()
	defer n.backOff.mu.Unlock()
	written := n.Settings().Capsules
	r := n.Roster() // second, because it has all that the settings have
	for _, cc := range slices.Concat(written, r.AdHoc()) {
		for _, queue := range cc.Queues {
			key := capsuleQueue{cc.Name, queue}
			now, before := n.BacksOffFor(cc, queue), n.backOff.behind[key]
			if now == before {
				continue
			}
			log := n.Log.With("capsule", cc.Name, "queue", queue)
			if n.backOff.behind[key] = now; now != "" {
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
	maps.DeleteFunc(n.backOff.behind, func(key capsuleQueue, _ string) bool { return key.capsule == capsule })
}

// BacksOffFor names the capsule to which cc leaves a queue: the highest one with a priority above that of cc; "" is none.
func (n *Node) BacksOffFor(cc config.Capsule, queue string) (who string) {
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
		who = fmt.Sprintf("capsule %s of %s has consumer priority %d", p.Name, of, p.ConsumerPriority)
	}
	return who
}
