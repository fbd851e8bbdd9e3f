package dashboard

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/config"
)

// Profiles describes single tenants, as the admin socket does. It is safe for several goroutines.
type Profiles interface {
	Definition(queue string) (config.Queue, bool)
	Tenant(ctx context.Context, queue, key string) (*api.Tenant, error)
}

// profile answers /profile.
type profile struct {
	*api.Tenant
	Plans []string `json:"plans,omitempty"` // that can be assigned
	tenantSchedules
}

// serveProfile answers /profile?queue=&key=.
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
