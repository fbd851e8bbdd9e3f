package socket

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/config"
)

func (x *exchange) handleGetTenant() (any, error) {
	return x.Admin.Tenant(x.r.Context(), x.queue.Name, *x.key)
}

func (x *exchange) handleGetPlan() (any, error) {
	return x.Admin.Plan(x.r.Context(), x.queue.Name, *x.key)
}

func (x *exchange) handleSetPlan() (any, error) {
	plan, err := x.readPlan(x.queue.Plans, "queue "+x.queue.Name, "the queue's")
	if err != nil {
		return nil, err
	}
	return x.Admin.SetPlan(x.r.Context(), x.queue.Name, *x.key, plan)
}

// readPlan returns the plan that the request's body names, which must be one of plans. For error messages, owner says
// who has these plans, and whose says in whose configuration they belong.
func (x *exchange) readPlan(plans map[string]config.Plan, owner, whose string) (string, error) {
	const hint = `send {"plan":"premium"}`
	var body struct {
		Plan string `json:"plan"`
	}
	if err := x.readCommand(&body, hint); err != nil {
		return "", err
	}
	_, known := plans[body.Plan]
	switch names := strings.Join(slices.Sorted(maps.Keys(plans)), ", "); {
	case names == "":
		return "", badRequest("%s has no plans: add plans to %s configuration", owner, whose)
	case body.Plan == "":
		return "", badRequest("the body has no plan field: %s, and choose one of these plans: %s", hint, names)
	case !known:
		return "", badRequest("%s has no plan %.64q: use one of %s", owner, body.Plan, names)
	}
	return body.Plan, nil
}

func (x *exchange) handleUnsetPlan() (any, error) {
	return x.Admin.SetPlan(x.r.Context(), x.queue.Name, *x.key, "")
}

// handleErase removes all of the tenant's data from the queue. It continues if the client disconnects, so that the
// tenant is not left half erased.
func (x *exchange) handleErase() (any, error) {
	return x.Admin.Erase(x.workCtx, x.queue.Name, *x.key)
}
