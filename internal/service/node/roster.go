package node

import (
	"iter"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
)

// Roster returns an immutable snapshot of the agent's queue members and capsules.
func (n *Node) Roster() *Roster[*MemberHandle] { return n.roster.Load() }

// Member returns the part of this agent that talks to the named queue's leader, or nil if the queue is unknown.
func (n *Node) Member(queue string) *MemberHandle { return n.Roster().Member(queue) }

// Capsule returns the capsule with this name, or nil.
func (n *Node) Capsule(name string) *capsule.Capsule { return n.Roster().Capsule(name) }

// Readers yields the capsules that read a queue, with their settings.
func (n *Node) Readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	return n.Roster().Readers(queue)
}

// GrowLocked creates the node's state for the queues and capsules in cfg that the node does not have yet. After an
// error, the node's set of queues and capsules is unchanged. Calls must not overlap.
func (n *Node) GrowLocked(cfg *config.Config) error {
	next, err := n.Roster().Grow(cfg, rosterFactory[*MemberHandle]{NewMember: n.newMember, CloseMember: (*MemberHandle).leave, NewCapsule: n.newCapsule})
	if err != nil {
		return err
	}
	n.roster.Store(next)
	return nil
}

// Reconfigure runs the given function with the node's lock held. While it runs, nothing else can add a queue or
// capsule, apply a definition, or begin a drain. Other packages must call the methods whose names end in Locked only
// from such a function.
func (n *Node) Reconfigure(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

// SetSettingsLocked makes cfg the agent's configuration, and gives the capsules their new settings. GrowLocked must have added the
// queues and capsules of cfg.
func (n *Node) SetSettingsLocked(cfg *config.Config) {
	n.Group.SetCapsules(cfg.Capsules)
	n.settings.Store(cfg)
	for _, c := range cfg.Capsules {
		configureCapsule(n.Capsule(c.Name), &c)
	}
}
