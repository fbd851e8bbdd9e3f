package node

import (
	"iter"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
)

// This file lists an agent's capsules and its member handles, one for each queue.
//
// Members, sockets and the group read the roster from their own goroutines, without a lock. A [Roster] is therefore
// immutable: each change returns a copy, which the node publishes atomically.
//
// It guarantees this:
//
//   - No method changes which members and capsules a roster has.
//   - Every capsule that Readers or AdHoc names is in the same roster.
//   - Grow adds all new queues and capsules, or none.
//
// Its limits:
//
//   - Ad hoc capsules can be removed. Look a name up in the roster that returned it, because a later roster may lack
//     it.

// Roster is an immutable set of an agent's capsules and members. A capsule is a named list of queues that workers
// serve. A member is the part of the agent that talks to one queue's leader, and S is its type. The zero value is
// empty. A Roster is safe for concurrent use.
type Roster[S capsule.Seat] struct {
	members  map[string]S                // by queue
	capsules map[string]*capsule.Capsule // by name
	readers  map[string][]config.Capsule // by queue, in the order of the configuration
	adHoc    []config.Capsule            // the result of AdHoc; also listed in readers
}

// rosterFactory holds the functions with which [Roster.Grow] creates members and capsules, and closes new members after an
// error.
type rosterFactory[S capsule.Seat] struct {
	NewMember   func(config.Queue) (S, error)
	CloseMember func(S)
	NewCapsule  func(config.Capsule, func(queue string) S) *capsule.Capsule
}

// Member returns the handle through which this agent talks to a queue's leader, or the zero value if the queue is
// unknown.
func (r *Roster[S]) Member(queue string) S { return r.members[queue] }

// Members yields each queue's name and member handle, in no particular order.
func (r *Roster[S]) Members() iter.Seq2[string, S] { return maps.All(r.members) }

// Capsule returns the capsule with this name, or nil.
func (r *Roster[S]) Capsule(name string) *capsule.Capsule { return r.capsules[name] }

// Capsules yields all capsules, in no particular order.
func (r *Roster[S]) Capsules() iter.Seq[*capsule.Capsule] { return maps.Values(r.capsules) }

// CapsuleCount returns the number of capsules, ad hoc ones included.
func (r *Roster[S]) CapsuleCount() int { return len(r.capsules) }

// AdHoc returns the settings of the ad hoc capsules, which are created for pulls that name a list of queues. If a
// capsule's queues have different consumer priorities, the capsule has one entry for each priority. The caller must not
// modify the result.
func (r *Roster[S]) AdHoc() []config.Capsule { return r.adHoc }

// Readers yields the capsules that read a queue, with their settings. Only the name, queues and priority in those
// settings are guaranteed to be current.
func (r *Roster[S]) Readers(queue string) iter.Seq2[*config.Capsule, *capsule.Capsule] {
	return func(yield func(*config.Capsule, *capsule.Capsule) bool) {
		list := r.readers[queue]
		for i := range list {
			if !yield(&list[i], r.capsules[list[i].Name]) {
				return
			}
		}
	}
}

// Grow returns a copy of r with the queues and capsules of cfg added, and updates the queue lists of the existing
// capsules. If it fails, it closes the per-queue handles (members) that it has created, and changes no capsule.
func (r *Roster[S]) Grow(cfg *config.Config, f rosterFactory[S]) (*Roster[S], error) {
	next := &Roster[S]{members: map[string]S{}, capsules: map[string]*capsule.Capsule{}, adHoc: r.adHoc}
	for _, q := range cfg.Queues {
		if _, exists := r.members[q.Name]; exists {
			continue
		}
		member, err := f.NewMember(q)
		if err != nil {
			for _, added := range next.members { // order does not matter: the members are independent
				f.CloseMember(added)
			}
			return nil, err
		}
		next.members[q.Name] = member
	}
	maps.Copy(next.members, r.members)
	maps.Copy(next.capsules, r.capsules)
	for _, settings := range cfg.Capsules {
		if existing := next.capsules[settings.Name]; existing != nil {
			existing.SetQueues(settings.Queues, func(queue string) capsule.Seat { return next.members[queue] })
		} else {
			next.capsules[settings.Name] = f.NewCapsule(settings, next.Member)
		}
	}
	next.indexReaders(cfg.Capsules)
	return next, nil
}

// WithAdHoc returns a copy of r with the ad hoc capsule c added. The parts argument holds the settings of c, with one
// entry for each consumer priority among its queues. The last argument lists the capsules in the configuration.
func (r *Roster[S]) WithAdHoc(name string, c *capsule.Capsule, parts, configured []config.Capsule) *Roster[S] {
	next := &Roster[S]{members: r.members, capsules: map[string]*capsule.Capsule{name: c}, adHoc: slices.Concat(r.adHoc, parts)}
	maps.Copy(next.capsules, r.capsules)
	next.indexReaders(configured)
	return next
}

// WithoutAdHoc returns a copy of r without the named ad hoc capsule. The last argument lists the capsules in the
// configuration.
func (r *Roster[S]) WithoutAdHoc(name string, configured []config.Capsule) *Roster[S] {
	next := &Roster[S]{members: r.members, capsules: maps.Clone(r.capsules)}
	delete(next.capsules, name)
	next.adHoc = slices.DeleteFunc(slices.Clone(r.adHoc), func(part config.Capsule) bool { return part.Name == name })
	next.indexReaders(configured)
	return next
}

// indexReaders rebuilds the map from each queue to the capsules that read it. Call it only on a new roster that is not
// shared yet.
func (r *Roster[S]) indexReaders(configured []config.Capsule) {
	r.readers = map[string][]config.Capsule{}
	for _, settings := range slices.Concat(configured, r.adHoc) {
		for _, queue := range settings.Queues {
			r.readers[queue] = append(r.readers[queue], settings)
		}
	}
}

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
