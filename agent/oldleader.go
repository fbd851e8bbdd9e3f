package agent

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/leader"
)

const (
	// versionInterval is the time between two looks at who leads, and between two questions to an older leader.
	versionInterval = 2 * time.Second
	// versionTrust is how long a leader counts as up to date. A rollback can keep the agent's id, so it is asked again.
	versionTrust = time.Minute
)

// watchLeaderVersions notes which queues with plans have a leader that does not read assigned ones, until the agent stops. Beats do not
// tell, but such a leader does not answer a request about tenants either.
func (a *Agent) watchLeaderVersions() {
	type confirmation struct {
		leader string
		at     time.Time
	}
	upToDate := map[string]confirmation{} // by queue
	tick := time.NewTicker(versionInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-a.background.Done():
			return
		}
		for _, def := range a.group.Definitions() {
			s := a.seat(def.Name)
			if s == nil || len(def.Plans) == 0 {
				a.planless.Delete(def.Name)
				continue
			}
			p, last := s.Position(), upToDate[def.Name]
			if p.Leads || p.Leader == "" || p.Leader == last.leader && time.Since(last.at) < versionTrust {
				a.planless.Delete(def.Name)
				continue
			}
			_, err := a.askAbout(a.background, def.Name, leader.Tenant{})
			a.planless.Store(def.Name, errors.Is(err, errLeaderKnowsNoTenants))
			if err == nil {
				upToDate[def.Name] = confirmation{p.Leader, time.Now()}
			}
		}
	}
}

// ignoredPlans returns a warning if a queue has assigned plans that its leader does not read.
func (a *Agent) ignoredPlans(queue string) []string {
	if older, _ := a.planless.Load(queue); older != true || !a.controls.HasPlans(queue) {
		return nil
	}
	return []string{"queue " + queue + ": its leader is an older agent, and ignores assigned plans until it is upgraded"}
}
