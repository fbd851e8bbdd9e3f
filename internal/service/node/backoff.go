package node

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/records/group"
)

type capsuleQueue struct{ capsule, queue string }

// backOffs records which capsules have stopped taking jobs from a queue because a capsule with a higher consumer
// priority serves it.
type backOffs struct {
	mu       sync.Mutex
	reasons  map[capsuleQueue]string // the result of BackOffReason, if any
	hasRival map[capsuleQueue]bool   // what each capsule was last told through SetHasRival
	standsIn map[capsuleQueue]bool   // and through SetStandsIn
}

// UpdateBackOff recomputes which capsules must leave a queue's jobs to another consumer, and tells the capsules about
// changes. A capsule (a named list of queues) must back off while another capsule with a higher consumer priority
// serves the queue and has a connected app. The other capsule can belong to any agent. A failing capsule backs off
// for any capsule that is not failing, so each capsule also learns whether there is one.
func (n *Node) UpdateBackOff() {
	n.backOff.mu.Lock()
	defer n.backOff.mu.Unlock()
	configured := n.Settings().Capsules
	r := n.Roster() // read after the settings, so that it has all of their capsules
	for _, cc := range slices.Concat(configured, r.AdHoc()) {
		for _, queue := range cc.Queues {
			key := capsuleQueue{cc.Name, queue}
			rivals := n.healthyRivals(cc.Name, queue)
			if has := len(rivals) > 0; has != n.backOff.hasRival[key] {
				n.backOff.hasRival[key] = has
				r.Capsule(cc.Name).SetHasRival(queue, has)
			}
			// One limit must begin before the other ends. In between, the capsule would take all waiting jobs.
			standsIn := n.hasFailingSuperior(cc, queue)
			if standsIn && !n.backOff.standsIn[key] {
				r.Capsule(cc.Name).SetStandsIn(queue, true)
			}
			if reason := n.backOffReason(cc, rivals); n.recordBackOffLocked(key, reason) {
				r.Capsule(cc.Name).SetBackOff(queue, reason != "")
			}
			if !standsIn && n.backOff.standsIn[key] {
				r.Capsule(cc.Name).SetStandsIn(queue, false)
			}
			n.backOff.standsIn[key] = standsIn
		}
	}
}

// recordBackOffLocked stores and logs a capsule's reason to back off, and reports whether it has changed.
func (n *Node) recordBackOffLocked(key capsuleQueue, reason string) (changed bool) {
	before := n.backOff.reasons[key]
	if reason == before {
		return false
	}
	log := n.Log.With("capsule", key.capsule, "queue", key.queue)
	if n.backOff.reasons[key] = reason; reason != "" {
		log.Info("backing off: a peer with a higher consumer priority serves the queue", "peer", reason)
	} else {
		log.Info("no longer backing off: no peer with a higher consumer priority serves the queue any more", "peer", before)
	}
	return true
}

// forgetBackOff deletes the back-off state of a removed capsule.
func (n *Node) forgetBackOff(capsule string) {
	n.backOff.mu.Lock()
	defer n.backOff.mu.Unlock()
	maps.DeleteFunc(n.backOff.reasons, func(key capsuleQueue, _ string) bool { return key.capsule == capsule })
	maps.DeleteFunc(n.backOff.standsIn, func(key capsuleQueue, _ bool) bool { return key.capsule == capsule })
	maps.DeleteFunc(n.backOff.hasRival, func(key capsuleQueue, _ bool) bool { return key.capsule == capsule })
}

// BackOffReason explains why the capsule cc must leave a queue's jobs to another capsule with a higher consumer
// priority. The text names the competing capsule with the highest priority. It is "" if cc is free to take jobs from
// the queue.
func (n *Node) BackOffReason(cc config.Capsule, queue string) (reason string) {
	return n.backOffReason(cc, n.healthyRivals(cc.Name, queue))
}

// healthyRivals returns the other capsules that ask for a queue's jobs, and are not failing.
func (n *Node) healthyRivals(capsule, queue string) []group.Peer {
	if def, _ := n.Group.Definition(queue); def.SingleActiveConsumer {
		return nil // the lease decides which capsule serves such a queue
	}
	rivals, _ := n.Group.Rivals(queue, capsule)
	return slices.DeleteFunc(rivals, func(p group.Peer) bool { return p.FailsJobs })
}

// hasFailingSuperior reports whether a failing capsule with a higher consumer priority than cc asks for a queue's jobs.
func (n *Node) hasFailingSuperior(cc config.Capsule, queue string) bool {
	rivals, _ := n.Group.Rivals(queue, cc.Name)
	return slices.ContainsFunc(rivals, func(p group.Peer) bool { return p.FailsJobs && p.ConsumerPriority > cc.ConsumerPriority })
}

func (n *Node) backOffReason(cc config.Capsule, rivals []group.Peer) (reason string) {
	highest := cc.ConsumerPriority
	for _, p := range rivals { // the first rival wins a tie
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
