package dashboard

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// Profiles provides the details of individual tenants, as the admin socket does. It is safe for concurrent use.
type Profiles interface {
	Definition(queue string) (config.Queue, bool)
	Tenant(ctx context.Context, queue, key string) (*api.Tenant, error)
}

// profile is the JSON response of /profile.
type profile struct {
	*api.Tenant
	Plans []string `json:"plans,omitempty"` // the plans that can be assigned
	tenantSchedules
}

// serveProfile handles /profile?queue=&key=. It responds with the tenant's details and schedules, and the queue's
// plans.
func (h *handler) serveProfile(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), lookupTimeout)
	defer cancel()
	p, err := h.findProfile(ctx, r.URL.Query().Get("queue"), r.URL.Query().Get("key"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, p)
}

func (h *handler) findProfile(ctx context.Context, queue, key string) (*profile, error) {
	def, known := h.Profiles.Definition(queue)
	if !known {
		return nil, badRequest("this agent has no queue %.64q", queue)
	}
	if _, err := names.EncodeKey(key); err != nil {
		return nil, badRequest("%.64q cannot be a tenant's key (%v)", key, err)
	}
	select {
	case h.lookups <- struct{}{}:
		defer func() { <-h.lookups }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	tenant, err := h.Profiles.Tenant(ctx, queue, key)
	if err != nil {
		return nil, err
	}
	return &profile{tenant, slices.Sorted(maps.Keys(def.Plans)), h.findSchedules(ctx, &def, key)}, nil
}
