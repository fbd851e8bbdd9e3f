package node

import (
	"iter"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/internal/service/node/roster"
	"github.com/fairlead/fairlead/config"
)

// Roster returns an immutable snapshot of the agent's queue members and capsules.
func (n *Node) Roster() *roster.Roster[*MemberHandle] { return n.roster.Load() }

// Member returns this agent's member of a queue, or nil if the queue is unknown.
func (n *Node) Member(queue string) *MemberHandle { return n.Roster().Member(queue) }

// Capsule returns the capsule with this name, or nil.
func (n *Node) Capsule(name string) *capsule.Capsule { return n.Roster().Capsule(name) }

// Readers yields the capsules that read a queue, with their settings.
func (n *Node) Readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	return n.Roster().Readers(queue)
}

// GrowLocked creates the members and capsules of cfg that are not in the roster yet. After an error, the roster is
// unchanged. Calls must not overlap.
func (n *Node) GrowLocked(cfg *config.Config) error {
	next, err := n.Roster().Grow(cfg, roster.Factory[*MemberHandle]{NewMember: n.newMember, CloseMember: (*MemberHandle).leave, NewCapsule: n.newCapsule})
	if err != nil {
		return err
	}
	n.roster.Store(next)
	return nil
}

// Reconfigure calls change with the node's lock held, so nothing else can add a queue or capsule, apply a definition,
// or begin a drain. Other packages may call the methods that end in Locked only from change.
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
