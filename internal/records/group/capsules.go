package group

import (
	"slices"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/loop"
)

// SetCapsules updates this agent's capsules, which are the named lists of queues that its workers serve, and announces
// the change to other agents. It adds the capsules that are new, and updates the queue lists of the existing ones. It
// does not change whether an existing capsule counts as used by an app.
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

// AddCapsule announces a capsule (a named list of queues that a worker serves) that is not in the configuration file.
// The capsule is given as one entry for each consumer priority. All entries have the same name, and each lists the
// queues with that priority.
func (g *Group) AddCapsule(parts []config.Capsule) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range parts {
		g.capsules = append(g.capsules, Capsule{Name: c.Name, Queues: c.Queues, ConsumerPriority: c.ConsumerPriority})
	}
	loop.Signal(g.heartbeatDue)
}

// RemoveCapsule removes a capsule (a named list of queues) that was added with AddCapsule, and announces the change to
// other agents.
func (g *Group) RemoveCapsule(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.capsules = slices.DeleteFunc(g.capsules, func(c Capsule) bool { return c.Name == name })
	loop.Signal(g.heartbeatDue)
	loop.Signal(g.notifyDue)
}
