package admin

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/controls"
	"github.com/fairlead/fairlead/internal/service/apierror"
)

// Plan returns the plan (a named set of limits) that applies to a tenant in the named queue. A plan that an operator
// has assigned takes precedence. If there is none, Plan asks the queue's leader.
func (svc *Service) Plan(ctx context.Context, name, key string) (*api.KeyPlan, error) {
	def, _ := svc.node.Group.Definition(name)
	p, c := &api.KeyPlan{Queue: name, Key: key}, svc.node.AssignedPlan(name, key)
	if _, known := def.Plans[c.Plan]; known {
		p.Plan, p.From, p.Said = c.Plan, api.PlanOverride, c.Said
		return p, nil
	}
	if len(def.Plans) == 0 {
		return p, nil
	}
	// The leader knows which plan a publisher has named for the tenant.
	answer, err := svc.node.AskLeader(ctx, name, leader.Do{Plan: &key, Unassigned: true})
	if err != nil {
		return nil, apierror.Broker(err)
	}
	p.Plan, p.From = answer.Plan, answer.PlanFrom
	return p, nil
}

// SetPlan assigns a plan (a named set of limits) to a tenant in the named queue, and returns the plan that now applies.
// An empty plan removes the assignment.
func (svc *Service) SetPlan(ctx context.Context, name, key, plan string) (*api.KeyPlan, error) {
	var err error
	if plan != "" {
		_, err = svc.node.Controls.Assign(ctx, name, key, plan)
	} else {
		err = svc.node.Controls.Unset(ctx, controls.Plan(name, key))
	}
	if err != nil {
		return nil, apierror.Control(err)
	}
	svc.node.Log.Info("the plan of a key was set", "queue", name, "key", key, "plan", plan)
	return svc.Plan(ctx, name, key)
}

// Tenant returns a tenant's job counts and limits in the named queue, and how much of its rate and cost limits is left.
func (svc *Service) Tenant(ctx context.Context, name, key string) (*api.Tenant, error) {
	def, _ := svc.node.Definition(name)
	t := &api.Tenant{Queue: name}
	var p *queue.Profile
	var reads errgroup.Group
	reads.Go(func() (err error) {
		t.Delayed, err = wire.Roughly(svc.node.Client.Delays.CountOf(ctx, name, key))
		return apierror.Broker(err)
	})
	reads.Go(func() (err error) {
		t.Dead, err = wire.Roughly(svc.node.Client.Dead.CountOf(ctx, name, key))
		return apierror.Broker(err)
	})
	reads.Go(func() error {
		answer, err := svc.node.AskAboutTenant(ctx, name, leader.Tenant{Key: &key})
		if err == nil {
			p = answer.Profile
		}
		return err
	})
	if def.FairShare.Storage {
		reads.Go(func() (err error) {
			t.Storage, err = svc.node.Client.Shares(name).Holdings(ctx, &def, key)
			return apierror.Broker(err)
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	t.KeyStat, t.PlanFrom, t.InFlightLimit = svc.reporter.KeyStat(def, p.KeyNumbers), p.PlanFrom, p.Most
	t.Budgets, t.HeldBack = append([]api.Budget{}, p.Budgets...), append([]api.HeldBack{}, p.Held...)
	t.Storage = append(t.Storage, p.Storage...)
	if c, paused := svc.node.Controls.Get(controls.Pause(name, &key)); paused {
		t.Pause = &c.Said
	}
	return t, nil
}
