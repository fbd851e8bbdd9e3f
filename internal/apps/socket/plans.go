package socket

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/records/controls"
)

// parallelPlanChanges is the number of queues in which one request changes a tenant's plan at the same time.
const parallelPlanChanges = 8

// planChange is the change of a tenant's plan in one queue.
type planChange struct {
	queue string
	plan  string // "" removes the assignment
	// precaution marks a removal from a queue in which this agent knows of no assignment. The response omits the queue.
	precaution bool
	err        error
}

// handleSetPlanInAllQueues assigns a plan to the tenant in every queue that defines the plan. It removes the tenant's
// assignment from the other queues, so that a customer who changes plans does not keep the old plan there.
func (x *exchange) handleSetPlanInAllQueues() (any, error) {
	queues := x.sortedQueues()
	plans := map[string]config.Plan{}
	for _, q := range queues {
		maps.Copy(plans, q.Plans)
	}
	plan, err := x.readPlan(plans, "this agent", "a queue's")
	if err != nil {
		return nil, err
	}
	result := &api.KeyPlans{Key: *x.key, Plan: plan, Queues: []string{}}
	var changes []planChange
	for _, q := range queues {
		if _, defined := q.Plans[plan]; defined {
			changes = append(changes, planChange{queue: q.Name, plan: plan})
			result.Queues = append(result.Queues, q.Name)
		} else if x.Agent.HasAssignedPlan(q.Name, *x.key) {
			changes = append(changes, planChange{queue: q.Name})
			result.RemovedFrom = append(result.RemovedFrom, q.Name)
		}
	}
	return result, x.changePlans(changes)
}

// handleUnsetPlanInAllQueues removes the tenant's assignment from every queue. It also writes to the queues with plans
// in which it sees no assignment, because this agent may not yet have heard of one that another agent has made.
func (x *exchange) handleUnsetPlanInAllQueues() (any, error) {
	queues := x.sortedQueues()
	result := &api.KeyPlans{Key: *x.key, Queues: []string{}}
	var changes []planChange
	for _, q := range queues {
		if x.Agent.HasAssignedPlan(q.Name, *x.key) {
			changes = append(changes, planChange{queue: q.Name})
			result.Queues = append(result.Queues, q.Name)
		} else if len(q.Plans) > 0 {
			changes = append(changes, planChange{queue: q.Name, precaution: true})
		}
	}
	return result, x.changePlans(changes)
}

// sortedQueues returns the definitions of the agent's queues, sorted by name.
func (x *exchange) sortedQueues() []config.Queue {
	return slices.SortedFunc(slices.Values(x.Agent.Definitions()), func(a, b config.Queue) int { return strings.Compare(a.Name, b.Name) })
}

// changePlans tries every change, even if some fail or the client disconnects. Its error has the code of the first
// failure, and names the queues that were changed and those that failed.
func (x *exchange) changePlans(changes []planChange) error {
	var group errgroup.Group
	group.SetLimit(parallelPlanChanges)
	for i := range changes {
		c := &changes[i]
		group.Go(func() error {
			_, c.err = x.Admin.SetPlan(controls.WithAuthor(x.workCtx, x.change.Author), c.queue, *x.key, c.plan)
			return c.err
		})
	}
	if group.Wait() == nil {
		return nil
	}
	var changed, failed []string
	var first *api.Error
	for _, c := range changes {
		switch {
		case c.err != nil:
			failed = append(failed, c.queue)
			if first == nil {
				first = x.toAPIError(c.err)
			}
		case !c.precaution:
			changed = append(changed, c.queue)
		}
	}
	progress := "no change is confirmed"
	if len(changed) > 0 {
		progress = "the plan was changed in " + strings.Join(changed, ", ")
	}
	first.Message = fmt.Sprintf("%s, and the call failed in %s; it is safe to repeat the call (queue %s: %s)",
		progress, strings.Join(failed, ", "), failed[0], first.Message)
	return first
}
