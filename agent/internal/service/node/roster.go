package node

import (
	"iter"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/internal/service/node/roster"
	"github.com/fairlead/fairlead/config"
)

// Roster returns the current queues and capsules. The result never changes; a change replaces it.
func (n *Node) Roster() *roster.Roster[*MemberHandle] { return n.roster.Load() }

// Member returns this agent's seat in a queue, or nil.
func (n *Node) Member(queue string) *MemberHandle { return n.Roster().Member(queue) }

// Capsule returns the capsule with this name, or nil.
func (n *Node) Capsule(name string) *capsule.Capsule { return n.Roster().Capsule(name) }

// Readers yields the capsules that read a queue, with their settings.
func (n *Node) Readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	return n.Roster().Readers(queue)
}

// GrowLocked adds the queues and capsules of cfg that the agent lacks: all of them, or none after an error. Calls must not overlap.
func (n *Node) GrowLocked(cfg *config.Config) error {
	next, err := n.Roster().Grow(cfg, roster.Factory[*MemberHandle]{NewMember: n.newMember, CloseMember: (*MemberHandle).leave, NewCapsule: n.newCapsule})
	if err != nil {
		return err
	}
	n.roster.Store(next)
	return nil
}

// Reconfigure calls change while nothing else can add a queue or a capsule, apply a definition, or begin a drain. The methods whose
// names end in Locked may be called only there.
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
