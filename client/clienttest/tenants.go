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

func (a *Agent) plan(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	var body struct {
		Plan string `json:"plan"`
	}
	if r.Method == http.MethodPut {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return nil, badRequest(err)
		}
		if !slices.Contains(a.Plans, body.Plan) {
			return nil, badRequest(fmt.Errorf("queue %s has no plan %q: use one of %s", a.Queue, body.Plan, strings.Join(a.Plans, ", ")))
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.Method != http.MethodGet {
		a.set.plan[names[1]] = body.Plan
	}
	return a.planLocked(names[1]), nil
}

func (a *Agent) planLocked(key string) api.KeyPlan {
	p := api.KeyPlan{Queue: a.Queue, Key: key, Plan: a.set.plan[key]}
	if p.Plan != "" {
		p.From, p.Said = api.PlanOverride, api.Said{Agent: "test-1", At: start}
	}
	return p
}

func (a *Agent) tenant(_ http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := names[1]
	plan := a.planLocked(key)
	t := api.Tenant{
		Queue: a.Queue, PlanFrom: plan.From, Budgets: []api.Budget{}, HeldBack: []api.HeldBack{},
		KeyStat: api.KeyStat{Key: key, Plan: plan.Plan, Weight: 1, From: api.WeightMessages, Paused: a.set.keys[key]},
	}
	if weight, ok := a.set.weight[key]; ok {
		t.Weight, t.From = weight, api.WeightOverride
	}
	for _, m := range a.messages {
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
	for _, d := range a.delayed {
		if d.Key == key {
			t.Delayed++
		}
	}
	if t.Paused {
		t.HeldBack = append(t.HeldBack, api.HeldBack{Key: &key, Waiting: int(t.Waiting), Because: "paused", Says: "the tenant is paused"})
	}
	return t, nil
}

func (a *Agent) erase(_ http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	key := names[1]
	out := api.Erased{Queue: a.Queue, Key: key, GoneBy: time.Now().UTC().Truncate(time.Second)}
	a.update(func() {
		cancelled := a.cancelLocked(api.CancelRequest{Key: &key})
		out.Waiting, out.Running = cancelled.Waiting, cancelled.Running
		for _, m := range a.messages {
			if m.Key != key || m.erased {
				continue
			}
			if m.outcome == api.JobDead {
				out.Dead++
			}
			m.erased = true
			delete(a.ids, key+"\x00"+m.ID)
		}
		delete(a.set.plan, key)
		delete(a.set.weight, key)
		delete(a.set.keys, key)
	})
	return out, nil
}
