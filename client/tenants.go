package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls in this file require the admin socket. All of them are safe to repeat.

// Tenant returns a tenant's plan, weight, job counts and budgets, and the reasons why its jobs are held back. It works
// for any key, even one that has never published a job.
func (c *Client) Tenant(ctx context.Context, queue, key string) (*api.Tenant, error) {
	return get[api.Tenant](ctx, c, controlPath(queue, &key))
}

// Plan returns a tenant's plan, and where that plan was assigned.
func (c *Client) Plan(ctx context.Context, queue, key string) (*api.KeyPlan, error) {
	return get[api.KeyPlan](ctx, c, planPath(queue, key))
}

// SetPlan assigns one of the queue's plans to a tenant, on all agents. The assignment overrides the configuration file
// and the publishers' choice until [Client.UnsetPlan] is called.
func (c *Client) SetPlan(ctx context.Context, queue, key, plan string) (*api.KeyPlan, error) {
	return call[api.KeyPlan](ctx, c, request{method: http.MethodPut, path: planPath(queue, key), json: map[string]string{"plan": plan}})
}

// UnsetPlan removes the assignment that [Client.SetPlan] made, and returns the plan that now applies.
func (c *Client) UnsetPlan(ctx context.Context, queue, key string) (*api.KeyPlan, error) {
	return call[api.KeyPlan](ctx, c, request{method: http.MethodDelete, path: planPath(queue, key)})
}

// SetPlanInAllQueues assigns a plan to a tenant in every queue of the agent that defines the plan, and removes the
// tenant's assignment from the other queues. It fails if no queue defines the plan. After another error, only some
// queues may have changed, so call it again.
func (c *Client) SetPlanInAllQueues(ctx context.Context, key, plan string) (*api.KeyPlans, error) {
	return call[api.KeyPlans](ctx, c, request{method: http.MethodPut, path: allPlansPath(key), json: map[string]string{"plan": plan}})
}

// UnsetPlanInAllQueues removes a tenant's assignment from every queue of the agent. After an error, only some queues
// may have changed, so call it again.
func (c *Client) UnsetPlanInAllQueues(ctx context.Context, key string) (*api.KeyPlans, error) {
	return call[api.KeyPlans](ctx, c, request{method: http.MethodDelete, path: allPlansPath(key)})
}

// Erase cancels a tenant's jobs in one queue, and deletes its schedules, dead letters, history and settings there. It
// cannot be undone. After an error, the tenant may be partly erased, so call Erase again.
func (c *Client) Erase(ctx context.Context, queue, key string) (*api.Erased, error) {
	return call[api.Erased](ctx, c, request{method: http.MethodPost, path: controlPath(queue, &key) + "/erase"})
}

func planPath(queue, key string) string { return controlPath(queue, &key) + "/plan" }

func allPlansPath(key string) string { return "/v1/keys/" + url.PathEscape(key) + "/plan" }
