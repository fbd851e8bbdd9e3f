package group

import (
	"slices"

	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

// SetCapsules adds the capsules that are new, updates the queue lists of the existing ones, and announces the change to
// other agents. It leaves the Demand flag of existing capsules unchanged.
func (g *Group) SetCapsules(capsules []config.Capsule) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range capsules {
		if i := slices.IndexFunc(g.capsules, func(have Capsule) bool { return have.Name == c.Name }); i >= 0 {
			g.capsules[i].Queues = c.Queues
		} else {
			g.capsules = append(g.capsules, Capsule{Name: c.Name, Queues: c.Queues, ConsumerPriority: c.ConsumerPriority})
		}
	}
	loop.Signal(g.heartbeatDue)
}

// AddCapsule announces a capsule that is not in the configuration file. All entries of parts have the same name, and
// each lists the queues of one consumer priority.
func (g *Group) AddCapsule(parts []config.Capsule) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range parts {
		g.capsules = append(g.capsules, Capsule{Name: c.Name, Queues: c.Queues, ConsumerPriority: c.ConsumerPriority})
	}
	loop.Signal(g.heartbeatDue)
}

// RemoveCapsule removes a capsule that was added with AddCapsule, and announces the change to other agents.
func (g *Group) RemoveCapsule(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.capsules = slices.DeleteFunc(g.capsules, func(c Capsule) bool { return c.Name == name })
	loop.Signal(g.heartbeatDue)
	loop.Signal(g.notifyDue)
}
