package clienttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// readPlan returns the plan that a PUT request names, or "" for another method. owner says who has the plans.
func (a *Agent) readPlan(r *http.Request, owner string) (string, *api.Error) {
	var body struct {
		Plan string `json:"plan"`
	}
	if r.Method == http.MethodPut {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return "", badRequest(err)
		}
		if !slices.Contains(a.Plans, body.Plan) {
			return "", badRequest(fmt.Errorf("%s has no plan %q: use one of %s", owner, body.Plan, strings.Join(a.Plans, ", ")))
		}
	}
	return body.Plan, nil
}

func (q *queue) plan(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	plan, bad := q.agent.readPlan(r, "queue "+q.name())
	if bad != nil {
		return nil, bad
	}
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	if r.Method != http.MethodGet {
		q.controls.plan[names[1]] = plan
	}
	return q.planLocked(names[1]), nil
}

func (a *Agent) planInAllQueues(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	plan, bad := a.readPlan(r, "this agent")
	if bad != nil {
		return nil, bad
	}
	out, queues := api.KeyPlans{Key: names[0], Plan: plan, Queues: []string{}}, a.allQueues()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, q := range queues {
		if plan != "" || q.controls.plan[out.Key] != "" {
			q.controls.plan[out.Key] = plan
			out.Queues = append(out.Queues, q.name())
		}
	}
	slices.Sort(out.Queues)
	return out, nil
}

func (q *queue) planLocked(key string) api.KeyPlan {
	p := api.KeyPlan{Queue: q.name(), Key: key, Plan: q.controls.plan[key]}
	if p.Plan != "" {
		p.From, p.Said = api.PlanOverride, api.Said{Agent: "test-1", At: fixedTime}
	}
	return p
}

func (q *queue) tenant(_ http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	key := names[1]
	plan := q.planLocked(key)
	t := api.Tenant{
		Queue: q.name(), PlanFrom: plan.From, Budgets: []api.Budget{}, HeldBack: []api.HeldBack{},
		Key: key, Plan: plan.Plan, Weight: 1, From: api.WeightMessages, Paused: q.controls.pausedKeys[key],
	}
	if weight, ok := q.controls.weight[key]; ok {
		t.Weight, t.From = weight, api.WeightOverride
	}
	for _, m := range q.messages {
		switch {
		case m.Key != key || m.erased:
		case m.finished && m.outcome == api.JobDead:
			t.Dead++
		case m.finished:
		case m.taken:
			t.InFlight++
		default:
			t.Waiting++
		}
	}
	for _, d := range q.delayed {
		if d.Key == key {
			t.Delayed++
		}
	}
	if t.Paused {
		t.HeldBack = append(t.HeldBack, api.HeldBack{Key: &key, Waiting: int(t.Waiting), Because: "paused", Says: "the tenant is paused"})
	}
	return t, nil
}

func (q *queue) erase(_ http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	key := names[1]
	out := api.Erased{Queue: q.name(), Key: key, GoneBy: time.Now().UTC().Truncate(time.Second)}
	q.agent.update(func() {
		cancelled := q.cancelLocked(api.CancelRequest{Key: &key})
		out.Waiting, out.Running = cancelled.Waiting, cancelled.Running
		for _, m := range q.messages {
			if m.Key != key || m.erased {
				continue
			}
			if m.outcome == api.JobDead {
				out.Dead++
			}
			m.erased = true
			delete(q.ids, key+"\x00"+m.ID)
		}
		q.endedDelayed = slices.DeleteFunc(q.endedDelayed, func(j api.Job) bool { return j.Key == key })
		out.Schedules = q.eraseSchedulesLocked(key)
		delete(q.controls.plan, key)
		delete(q.controls.weight, key)
		delete(q.controls.pausedKeys, key)
	})
	return out, nil
}
