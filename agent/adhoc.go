package agent

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/internal/core/adhoc"
	"github.com/fairlead/fairlead/config"
)

const (
	// maxAdHoc bounds the ad hoc capsules of an agent.
	maxAdHoc = 64
	// adHocIdle is how long an unused one stays, unless another one needs its place.
	adHocIdle = 30 * time.Second
)

var errTooManyAdHoc = &api.Error{Code: api.CodeOverloaded, Message: fmt.Sprintf(
	"this agent has reached its limit of %d different lists of queues. Use fewer lists, or define them as capsules in the configuration", maxAdHoc)}

// capsuleFor returns the capsule that a pull names, and makes an ad hoc one that is missing. It returns neither a capsule nor an error
// if the agent drains. stopped, unless nil, is one that is just being removed.
func (a *Agent) capsuleFor(name string, stopped *capsule.Capsule) (*capsule.Capsule, error) {
	if c := a.capsule(name); c != nil && c != stopped {
		return c, nil
	}
	queues, err := adhoc.Queues(name)
	if err != nil {
		return nil, err
	}
	a.reloading.Lock()
	defer a.reloading.Unlock()
	if c := a.capsule(name); c != nil || closed(a.drainBegan) {
		return c, nil
	}
	if a.roster.Load().CapsuleCount()-len(a.settings().Capsules) >= maxAdHoc && !a.evictAdHocLocked() {
		return nil, errTooManyAdHoc
	}
	return a.addAdHocLocked(queues), nil
}

// addAdHocLocked makes the ad hoc capsule of some queues. Those that are not in effect yet are left to the definer.
func (a *Agent) addAdHocLocked(queues []string) *capsule.Capsule {
	written, r := a.settings().Capsules, a.roster.Load()
	whole := adhoc.Capsule(written, queues)
	parts, c := adhoc.Parts(written, whole), a.newCapsule(whole, r.Seat)
	a.roster.Store(r.WithAdHoc(whole.Name, c, parts, written))
	a.group.AddCapsule(parts)
	a.reviewBackOff()
	for _, part := range parts {
		for _, queue := range part.Queues {
			s := r.Seat(queue)
			s.advising.Lock()
			c.Advise(queue, s.advice)
			s.advising.Unlock()
			if def, ok := a.applied.Load(queue); ok {
				a.leases.Define(*def.(*config.Queue), part)
				c.Define(*def.(*config.Queue))
			}
		}
	}
	a.log.Debug("created an ad hoc capsule for the queues that a pull named", "capsule", whole.Name)
	return c
}

// removeAdHocLocked removes an ad hoc capsule, unless it is in use. It reports whether it did.
func (a *Agent) removeAdHocLocked(name string) bool {
	r := a.roster.Load()
	if !r.Capsule(name).StopUnused() {
		return false
	}
	a.roster.Store(r.WithoutAdHoc(name, a.settings().Capsules))
	a.group.RemoveCapsule(name)
	a.leases.Forget(name)
	a.forgetBackOff(name)
	return true
}

// evictAdHocLocked removes the ad hoc capsule that has been unused for longest. It reports whether there was one.
func (a *Agent) evictAdHocLocked() bool {
	for _, name := range a.unusedAdHoc(0) {
		if a.removeAdHocLocked(name) {
			return true
		}
	}
	return false
}

// unusedAdHoc names the ad hoc capsules that no app has used for so long, the longest unused first.
func (a *Agent) unusedAdHoc(idle time.Duration) []string {
	r, since := a.roster.Load(), map[string]time.Time{}
	for _, part := range r.AdHoc() {
		if at, unused := r.Capsule(part.Name).UnusedSince(); unused && time.Since(at) >= idle {
			since[part.Name] = at
		}
	}
	return slices.SortedFunc(maps.Keys(since), func(x, y string) int { return since[x].Compare(since[y]) })
}

// removeUnusedAdHoc removes the ad hoc capsules that no app has used for so long.
func (a *Agent) removeUnusedAdHoc(idle time.Duration) {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	for _, name := range a.unusedAdHoc(idle) {
		a.removeAdHocLocked(name)
	}
}

// sweepAdHoc removes unused ad hoc capsules until the agent stops.
func (a *Agent) sweepAdHoc() {
	tick := time.NewTicker(adHocIdle / 3)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			a.removeUnusedAdHoc(adHocIdle)
		case <-a.background.Done():
			return
		}
	}
}
