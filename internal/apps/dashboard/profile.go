package dashboard

import (
	"context"
	"maps"
	"net/url"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// profile is the JSON response of /profile.
type profile struct {
	*api.Tenant
	Plans []string `json:"plans,omitempty"` // the plans that can be assigned
}

// findProfile answers /profile?queue=&key= with the tenant's details, and the queue's plans.
func (h *handler) findProfile(ctx context.Context, def *config.Queue, query url.Values, _ visitor) (any, error) {
	key := query.Get("key")
	if err := checkKey(key); err != nil {
		return nil, err
	}
	tenant, err := h.Queues.Tenant(ctx, def.Name, key)
	return profile{tenant, slices.Sorted(maps.Keys(def.Plans))}, err
}

func checkKey(key string) error {
	if _, err := names.EncodeKey(key); err != nil {
		return badRequest("%.64q cannot be a tenant's key (%v)", key, err)
	}
	return nil
}
