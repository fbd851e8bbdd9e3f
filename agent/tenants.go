package agent

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/controls"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
)

var errLeaderKnowsNoTenants = &api.Error{Code: api.CodeBroker, Message: "the queue's leader runs an older version of Fairlead: finish the upgrade"}

// askAbout asks a queue's leader about a tenant.
func (a *Agent) askAbout(ctx context.Context, name string, t leader.Tenant) (*leader.TenantAnswer, error) {
	answer, err := a.askLeader(ctx, name, leader.Do{Tenant: &t}.Optional())
	switch {
	case err != nil:
		return nil, apierror.Broker(err)
	case answer.Tenant == nil:
		return nil, errLeaderKnowsNoTenants
	}
	return answer.Tenant, nil
}

// assignedPlan returns what an operator has assigned to a tenant; the zero value if nothing.
func (a *Agent) assignedPlan(name, key string) controls.Control {
	if c, set := a.controls.Get(controls.Plan(name, key)); set {
		return c
	}
	return controls.Control{}
}

func (e engine) Plan(ctx context.Context, name, key string) (*api.KeyPlan, error) {
	def, _ := e.group.Definition(name)
	p, c := &api.KeyPlan{Queue: name, Key: key}, e.assignedPlan(name, key)
	if _, known := def.Plans[c.Plan]; known {
		p.Plan, p.From, p.Said = c.Plan, api.PlanOverride, c.Said
		return p, nil
	}
	if len(def.Plans) == 0 {
		return p, nil
	}
	answer, err := e.askLeader(ctx, name, leader.Do{Plan: &key, Unassigned: true}) // it knows which one a publisher has named
	if err != nil {
		return nil, apierror.Broker(err)
	}
	p.Plan, p.From = answer.Plan, answer.PlanFrom
	return p, nil
}

func (e engine) SetPlan(ctx context.Context, name, key, plan string) (*api.KeyPlan, error) {
	var err error
	if plan != "" {
		_, err = e.controls.Assign(ctx, name, key, plan)
	} else {
		err = e.controls.Unset(ctx, controls.Plan(name, key))
	}
	if err != nil {
		return nil, apierror.Control(err)
	}
	e.log.Info("the plan of a key was set", "queue", name, "key", key, "plan", plan)
	return e.Plan(ctx, name, key)
}

func (e engine) Tenant(ctx context.Context, name, key string) (*api.Tenant, error) {
	def, _ := e.followed(name)
	t := &api.Tenant{Queue: name}
	var p *queue.Profile
	var reads errgroup.Group
	reads.Go(func() (err error) {
		t.Delayed, err = wire.Roughly(e.client.Delays.CountOf(ctx, name, key))
		return apierror.Broker(err)
	})
	reads.Go(func() (err error) {
		t.Dead, err = wire.Roughly(e.client.Dead.CountOf(ctx, name, key))
		return apierror.Broker(err)
	})
	reads.Go(func() error {
		answer, err := e.askAbout(ctx, name, leader.Tenant{Key: &key})
		if err == nil {
			p = answer.Profile
		}
		return err
	})
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	t.KeyStat, t.PlanFrom, t.InFlightLimit = e.keyStat(def, p.KeyNumbers), p.PlanFrom, p.Most
	t.Budgets, t.HeldBack = append([]api.Budget{}, p.Budgets...), append([]api.HeldBack{}, p.Held...)
	return t, nil
}
