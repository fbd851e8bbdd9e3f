package agent

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/controls"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node/leadercall"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

func (e engine) Pause(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	said, err := e.controls.Set(ctx, controls.Pause(queue, key), 0)
	return &api.Paused{Queue: queue, Key: key, Paused: true, Said: said}, apierror.Control(err)
}

func (e engine) Resume(ctx context.Context, queue string, key *string) (*api.Paused, error) {
	if err := e.controls.Unset(ctx, controls.Pause(queue, key)); err != nil {
		return nil, apierror.Control(err)
	}
	done := &api.Paused{Queue: queue, Key: key}
	if answer, err := e.askAbout(ctx, queue, leader.Tenant{Key: key, Unsnooze: true}); err != nil { // the pause is over all the same
		done.Note = "any snooze is still in effect: " + err.Error()
	} else {
		done.Unsnoozed = answer.Unsnoozed
	}
	return done, nil
}

func (e engine) Weight(ctx context.Context, queue, key string) (*api.KeyWeight, error) {
	def, _ := e.group.Definition(queue)
	w := e.weightOf(def, key, "")
	if w.From != api.WeightOverride && len(def.Plans) > 0 {
		plan, err := e.Plan(ctx, queue, key)
		if err != nil {
			return nil, err
		}
		w = e.weightOf(def, key, plan.Plan)
	}
	return &w, nil
}

// weightOf is the weight that counts for a key with a plan, and where it comes from.
func (a *Agent) weightOf(def config.Queue, key, plan string) api.KeyWeight {
	w := api.KeyWeight{Queue: def.Name, Key: key, Weight: 1, From: api.WeightMessages, Plan: plan}
	if c, set := a.controls.Get(controls.Weight(def.Name, key)); set {
		w.Weight, w.From, w.Said = float64(c.Weight)/1000, api.WeightOverride, c.Said
	} else if given, ok := def.FairShare.Weights[key]; ok {
		w.Weight, w.From = float64(given)/1000, api.WeightConfig
	} else if given := def.Plans[plan].Weight; given > 0 {
		w.Weight, w.From = float64(given)/1000, api.WeightPlan
	}
	return w
}

func (e engine) SetWeight(ctx context.Context, queue, key string, w fairshare.Weight) (*api.KeyWeight, error) {
	record := controls.Weight(queue, key)
	var err error
	if w > 0 {
		_, err = e.controls.Set(ctx, record, w)
	} else {
		err = e.controls.Unset(ctx, record)
	}
	if err != nil {
		return nil, apierror.Control(err)
	}
	return e.Weight(ctx, queue, key)
}

func (e engine) Purge(ctx context.Context, queue string, key *string, most int, until uint64) (*api.Purged, error) {
	ctx, lost := leadercall.TrackLostAnswers(ctx)
	done, err := e.purge(ctx, queue, leader.Purge{Key: key, Most: most, Until: until})
	log := e.log.With("queue", queue, "removed", done.Removed)
	if key != nil {
		log = log.With("key", *key)
	}
	if err != nil {
		log.Warn("a purge did not finish", "error", err)
		return nil, apierror.Purge(err, done.Removed)
	}
	log.Info("purged")
	if lost.Load() && done.Removed == 0 {
		return nil, leadercall.ErrCountUnknown
	}
	return &api.Purged{Queue: queue, Key: key, Removed: done.Removed, Until: done.Until, More: most > 0 && done.Removed >= most}, nil
}

// withoutEffect warns of what is set for keys that the queue does not tell apart.
func withoutEffect(def config.Queue, c api.QueueControls) []string {
	paused, weights := len(c.PausedKeys), len(c.Weights)
	if def.KeysApart() {
		paused = 0
	}
	if def.FairShare.Enabled || paused+weights == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the pauses and weights of tenants have no effect (%d paused, %d weights), because fair_share is off for this queue", paused, weights)}
}

// keyStat shows a key with what is set for it.
func (a *Agent) keyStat(def config.Queue, k queue.KeyNumbers) api.KeyStat {
	w := a.weightOf(def, k.Key, k.Plan)
	s := api.KeyStat{Key: k.Key, Waiting: uint64(max(k.Waiting, 0)), InFlight: uint64(k.InFlight), Plan: k.Plan, Weight: w.Weight, From: w.From}
	s.Retrying, s.Runnable, s.Usage = uint64(k.Later), uint64(k.Runnable), k.Usage
	if s.CostLeft = k.CostLeft; w.From == api.WeightMessages && k.Weight > 0 && def.FairShare.Enabled {
		s.Weight = float64(k.Weight) / 1000
	}
	if def.KeysApart() {
		_, s.Paused = a.controls.Get(controls.Pause(def.Name, &k.Key))
	}
	return s
}
