package dashboard

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// maxSchedulesShown limits the number of schedules on a tenant's page.
const maxSchedulesShown = 50

// Schedules lists the schedules of a queue, as the admin socket does. It is safe for concurrent use.
type Schedules interface {
	ListSchedules(ctx context.Context, def *config.Queue, q api.ScheduleQuery) (*api.ScheduleList, error)
}

// schedule holds the fields of a schedule that every viewer of the dashboard may see. It omits the payload and the
// headers.
type schedule struct {
	Name      string     `json:"name"`
	From      string     `json:"from"`
	Cron      string     `json:"cron,omitempty"`
	Timezone  string     `json:"timezone,omitempty"`
	Every     string     `json:"every,omitempty"`
	NextAt    *time.Time `json:"next_at,omitempty"`
	LastAt    *time.Time `json:"last_at,omitempty"`
	LastError string     `json:"last_error,omitempty"`
	SkippedAt *time.Time `json:"skipped_at,omitempty"`
	BlockedBy string     `json:"blocked_by,omitempty"`
	Paused    *api.Said  `json:"paused,omitempty"`
	Missing   bool       `json:"missing,omitempty"`
}

// tenantSchedules holds the tenant's schedules in the response of /profile.
type tenantSchedules struct {
	List  []schedule `json:"schedules,omitempty"`
	More  bool       `json:"more_schedules,omitempty"`
	Error string     `json:"schedules_error,omitempty"` // why the listing failed; the rest of the page still works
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
		found.List = append(found.List, schedule{s.Name, s.From, s.Cron, s.Timezone, s.Every, s.NextAt, s.LastAt, s.LastError, s.SkippedAt, s.BlockedBy, s.Paused, s.Missing})
	}
	found.More = list.Next != ""
	return found
}
