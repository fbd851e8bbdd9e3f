package socket

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// Tenants looks after single tenants. It is safe for several goroutines. Errors that clients can act on are *api.Error.
type Tenants interface {
	// Tenant describes a tenant.
	Tenant(ctx context.Context, queue, key string) (*api.Tenant, error)
	// Plan returns its plan in force.
	Plan(ctx context.Context, queue, key string) (*api.KeyPlan, error)
	// SetPlan assigns one of the queue's plans, or with "" takes that back.
	SetPlan(ctx context.Context, queue, key, plan string) (*api.KeyPlan, error)
	// Erase removes all that the queue has of it. After an error, call it again.
	Erase(ctx context.Context, queue, key string) (*api.Erased, error)
}

func (x *exchange) handleGetTenant() (any, error) {
	return x.Tenants.Tenant(x.r.Context(), x.queue.Name, *x.key)
}

func (x *exchange) handleGetPlan() (any, error) {
	return x.Tenants.Plan(x.r.Context(), x.queue.Name, *x.key)
}

func (x *exchange) handleSetPlan() (any, error) {
	const hint = `send {"plan":"premium"}`
	var body struct {
		Plan string `json:"plan"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return nil, err
	}
	_, known := x.queue.Plans[body.Plan]
	switch names := strings.Join(slices.Sorted(maps.Keys(x.queue.Plans)), ", "); {
	case names == "":
		return nil, badRequest("queue %s has no plans: add plans to the queue's configuration", x.queue.Name)
	case body.Plan == "":
		return nil, badRequest("the body has no plan field: %s, and choose one of these plans: %s", hint, names)
	case !known:
		return nil, badRequest("queue %s has no plan %.64q: use one of %s", x.queue.Name, body.Plan, names)
	}
	return x.Tenants.SetPlan(x.r.Context(), x.queue.Name, *x.key, body.Plan)
}

func (x *exchange) handleUnsetPlan() (any, error) {
	return x.Tenants.SetPlan(x.r.Context(), x.queue.Name, *x.key, "")
}

// handleErase goes on without its client: half an erasure helps nobody.
func (x *exchange) handleErase() (any, error) {
	return x.Tenants.Erase(x.workCtx, x.queue.Name, *x.key)
}
