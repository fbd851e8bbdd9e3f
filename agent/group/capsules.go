package group

import (
	"slices"

	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/config"
)

// SetCapsules announces new capsules, and the queues that existing ones read now. Their demand stays as it is.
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

// AddCapsule announces a capsule that the file does not have. Its parts have one name, and each has the queues of one consumer priority.
func (g *Group) AddCapsule(parts []config.Capsule) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range parts {
		g.capsules = append(g.capsules, Capsule{Name: c.Name, Queues: c.Queues, ConsumerPriority: c.ConsumerPriority})
	}
	loop.Signal(g.heartbeatDue)
}

// RemoveCapsule takes AddCapsule back.
func (g *Group) RemoveCapsule(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.capsules = slices.DeleteFunc(g.capsules, func(c Capsule) bool { return c.Name == name })
	loop.Signal(g.heartbeatDue)
	loop.Signal(g.notifyDue)
}
