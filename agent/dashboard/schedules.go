package dashboard

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// maxSchedulesShown bounds the schedules on a tenant's page.
const maxSchedulesShown = 50

// Schedules lists the schedules of a queue, as the admin socket does. It is safe for several goroutines.
type Schedules interface {
	ListSchedules(ctx context.Context, def *config.Queue, q api.ScheduleQuery) (*api.ScheduleList, error)
}

// schedule is what anyone who reaches the dashboard may see of a schedule. That leaves out its payload and its headers.
type schedule struct {
	Name      string     `json:"name"`
	From      string     `json:"from"`
	Cron      string     `json:"cron,omitempty"`
	Timezone  string     `json:"timezone,omitempty"`
	Every     string     `json:"every,omitempty"`
	NextAt    *time.Time `json:"next_at,omitempty"`
	LastAt    *time.Time `json:"last_at,omitempty"`
	LastError string     `json:"last_error,omitempty"`
}

// tenantSchedules is the part of a profile about schedules.
type tenantSchedules struct {
	List  []schedule `json:"schedules,omitempty"`
	More  bool       `json:"more_schedules,omitempty"`
	Error string     `json:"schedules_error,omitempty"` // why they cannot be listed; the rest of the page works without them
}

func (h *handler) findSchedules(ctx context.Context, def *config.Queue, key string) (found tenantSchedules) {
	if h.Schedules == nil {
		return found
	}
	list, err := h.Schedules.ListSchedules(ctx, def, api.ScheduleQuery{Key: &key, Max: maxSchedulesShown})
	if err != nil {
		return tenantSchedules{Error: err.Error()}
	}
	for _, s := range list.Schedules {
		found.List = append(found.List, schedule{s.Name, s.From, s.Cron, s.Timezone, s.Every, s.NextAt, s.LastAt, s.LastError})
	}
	found.More = list.Next != ""
	return found
}
