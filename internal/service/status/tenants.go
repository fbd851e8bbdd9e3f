package status

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/controls"
)

// WeightOf returns a tenant's fair-share weight under the given plan, and where that weight comes from. An operator's
// override takes precedence, then the weight in the configuration, then the plan's weight. The default is 1.
func (rep *Reporter) WeightOf(def config.Queue, key, plan string) api.KeyWeight {
	w := api.KeyWeight{Queue: def.Name, Key: key, Weight: 1, From: api.WeightMessages, Plan: plan}
	if c, set := rep.node.Controls.Get(controls.Weight(def.Name, key)); set {
		w.Weight, w.From, w.Said = float64(c.Weight)/1000, api.WeightOverride, c.Said
	} else if given, ok := def.FairShare.Weights[key]; ok {
		w.Weight, w.From = float64(given)/1000, api.WeightConfig
	} else if given := def.Plans[plan].Weight; given > 0 {
		w.Weight, w.From = float64(given)/1000, api.WeightPlan
	}
	return w
}

// KeyStat converts the leader's counts for one tenant into their API form, and adds the tenant's weight and pause
// state.
func (rep *Reporter) KeyStat(def config.Queue, k queue.KeyNumbers) api.KeyStat {
	w := rep.WeightOf(def, k.Key, k.Plan)
	s := api.KeyStat{Key: k.Key, Waiting: uint64(max(k.Waiting, 0)), InFlight: uint64(k.InFlight), Plan: k.Plan, Weight: w.Weight, From: w.From}
	s.Retrying, s.PausedJobs, s.Runnable, s.Usage = uint64(k.Later), uint64(k.Paused), uint64(k.Runnable), k.Usage
	if s.CostLeft = k.CostLeft; w.From == api.WeightMessages && k.Weight > 0 && def.FairShare.Enabled {
		s.Weight = float64(k.Weight) / 1000
	}
	if def.KeysApart() {
		_, s.Paused = rep.node.Controls.Get(controls.Pause(def.Name, &k.Key))
	}
	return s
}

// ineffectiveControlWarnings returns a warning if operators have set tenant pauses or weights that have no effect
// because the queue has fair_share off.
func ineffectiveControlWarnings(def config.Queue, c api.QueueControls) []string {
	paused, weights := len(c.PausedKeys), len(c.Weights)
	if def.KeysApart() {
		paused = 0
	}
	if def.FairShare.Enabled || paused+weights == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the pauses and weights of tenants have no effect (%d paused, %d weights), because fair_share is off for this queue", paused, weights)}
}
