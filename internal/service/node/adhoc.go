package node

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/core/adhoc"
)

const (
	// MaxAdHoc is the maximum number of ad hoc capsules in one agent. An ad hoc capsule is created when a pull lists
	// its queues instead of naming a configured capsule.
	MaxAdHoc = 64
	// adHocIdleTimeout is how long an unused ad hoc capsule is kept. It is evicted earlier if a new one would exceed
	// MaxAdHoc.
	adHocIdleTimeout = 30 * time.Second
)

// ErrTooManyAdHoc is returned by a pull that needs a new ad hoc capsule while [MaxAdHoc] of them are in use.
var ErrTooManyAdHoc = &api.Error{Code: api.CodeOverloaded, Message: fmt.Sprintf(
	"this agent has reached its limit of %d different lists of queues. Use fewer lists, or define them as capsules in the configuration", MaxAdHoc)}

// capsuleFor returns the capsule (a named list of queues) that serves a pull. If the name is itself a list of queues
// and no such capsule exists, it creates an ad hoc capsule. During a drain it creates nothing, and returns nil, nil
// instead.
//
// If the caller has found that the capsule has stopped, it passes that capsule as the last argument. capsuleFor then
// waits until the stopped capsule has been removed.
func (n *Node) capsuleFor(name string, stopped *capsule.Capsule) (*capsule.Capsule, error) {
	if c := n.Capsule(name); c != nil && c != stopped {
		return c, nil
	}
	queues, err := adhoc.Queues(name)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if c := n.Capsule(name); c != nil || n.Draining() {
		return c, nil
	}
	if n.Roster().CapsuleCount()-len(n.Settings().Capsules) >= MaxAdHoc && !n.evictAdHocLocked() {
		return nil, ErrTooManyAdHoc
	}
	return n.addAdHocLocked(queues), nil
}

// addAdHocLocked creates an ad hoc capsule, which serves pulls that list these queues instead of naming a configured
// capsule. It registers the capsule with the node, and gives it the definitions of the queues that are already set up.
// The reconciler supplies the other definitions later.
func (n *Node) addAdHocLocked(queues []string) *capsule.Capsule {
	configured, r := n.Settings().Capsules, n.Roster()
	whole := adhoc.Capsule(configured, queues)
	parts, c := adhoc.SplitByPriority(configured, whole), n.newCapsule(whole, r.Member)
	n.roster.Store(r.WithAdHoc(whole.Name, c, parts, configured))
	n.Group.AddCapsule(parts)
	n.UpdateBackOff()
	for _, part := range parts {
		for _, queue := range part.Queues {
			s := r.Member(queue)
			s.adviceMu.Lock()
			c.Advise(queue, s.advice)
			s.adviceMu.Unlock()
			if def, ok := n.Applied(queue); ok {
				n.Leases.Define(*def, part)
				c.Define(*def)
			}
		}
	}
	n.Log.Debug("created an ad hoc capsule for the queues that a pull named", "capsule", whole.Name)
	return c
}

// RemoveAdHocLocked removes an ad hoc capsule unless it is in use, and reports whether the capsule was removed.
func (n *Node) RemoveAdHocLocked(name string) bool {
	r := n.Roster()
	if !r.Capsule(name).StopUnused() {
		return false
	}
	n.roster.Store(r.WithoutAdHoc(name, n.Settings().Capsules))
	n.Group.RemoveCapsule(name)
	n.Leases.Forget(name)
	n.forgetBackOff(name)
	return true
}

// evictAdHocLocked removes the least recently used ad hoc capsule. It returns false if all of them are in use.
func (n *Node) evictAdHocLocked() bool {
	return slices.ContainsFunc(n.unusedAdHoc(0), n.RemoveAdHocLocked)
}

// unusedAdHoc returns the names of the ad hoc capsules that no worker has used for at least the given duration, the
// least recently used first. An ad hoc capsule is created for pulls that name a list of queues.
func (n *Node) unusedAdHoc(idle time.Duration) []string {
	r, since := n.Roster(), map[string]time.Time{}
	for _, part := range r.AdHoc() {
		if at, unused := r.Capsule(part.Name).UnusedSince(); unused && time.Since(at) >= idle {
			since[part.Name] = at
		}
	}
	return slices.SortedFunc(maps.Keys(since), func(x, y string) int { return since[x].Compare(since[y]) })
}

// RemoveUnusedAdHoc removes the ad hoc capsules that no worker has used for at least the given duration. An ad hoc
// capsule is created for pulls that name a list of queues.
func (n *Node) RemoveUnusedAdHoc(idle time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range n.unusedAdHoc(idle) {
		n.RemoveAdHocLocked(name)
	}
}

// SweepAdHoc periodically removes unused ad hoc capsules. It blocks until the agent stops.
func (n *Node) SweepAdHoc() {
	tick := time.NewTicker(adHocIdleTimeout / 3)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.RemoveUnusedAdHoc(adHocIdleTimeout)
		case <-n.Life.Done():
			return
		}
	}
}
