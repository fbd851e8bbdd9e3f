package overview

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// onlyRunnable returns a copy of the status in which only the jobs that could start count as waiting. The jobs of a
// paused kind pile up through no fault of their tenants, and the leader does not count them by tenant.
func onlyRunnable(status *api.QueueStatus) *api.QueueStatus {
	s := *status
	s.Waiting, s.Keys, s.Busiest = s.Runnable, slices.Clone(s.Keys), slices.Clone(s.Busiest)
	for _, keys := range [][]api.KeyStat{s.Keys, s.Busiest} {
		for i := range keys {
			keys[i].Waiting = keys[i].Runnable
		}
	}
	return &s
}

// withoutPaused returns a copy of the status that lacks the listed tenants that are paused, and their waiting jobs.
func withoutPaused(status *api.QueueStatus) *api.QueueStatus {
	s := *status
	s.Keys = nil
	for _, k := range status.Keys {
		if k.Paused {
			s.Waiting, s.KeysTotal = s.Waiting-min(k.Waiting, s.Waiting), s.KeysTotal-1
		} else {
			s.Keys = append(s.Keys, k)
		}
	}
	return &s
}
