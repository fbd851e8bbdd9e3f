package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestStepsAndCostBurstAreReadAndStored(t *testing.T) {
	q := mustQueue(t, `fair_share: true, steps: {max_bytes: 2MiB, give_way: 10s}, storage: {step_bytes: 1GiB},
  limits: {cost_rate: 600/m, cost_burst: 50}, plans: {default: {cost_rate: 60/m, cost_burst: 500}}`)
	got := []any{*q.Steps, q.GiveWayAfter(), q.Storage.StepBytes, q.Limits.CostBurst, q.Plans[DefaultPlan].CostBurst}
	want := []any{Steps{MaxBytes: 2 << 20, GiveWay: 10 * time.Second}, 10 * time.Second, int64(1 << 30), int64(50), int64(500)}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	stored, _ := json.Marshal(q)
	var back Queue
	if err := json.Unmarshal(stored, &back); err != nil || !reflect.DeepEqual(back, q) {
		t.Errorf("%s came back as %+v (%v)", stored, back, err)
	}
}

func TestShortFormsOfSteps(t *testing.T) {
	for settings, want := range map[string]*Steps{"steps: true": {MaxBytes: 1 << 20}, "steps: {}": {MaxBytes: 1 << 20}, "steps: false": nil} {
		if got := mustQueue(t, settings).Steps; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", settings, got, want)
		}
	}
}

func TestUnusedStepSettingsAreNotStored(t *testing.T) {
	off := mustQueue(t, "steps: false, limits: {cost_rate: 5/s}, plans: {p: {cost_rate: 5/s}}")
	wantNotStored(t, off, "steps", "step_bytes", "cost_burst")
}

func TestMistakesInStepsAndCostBurstNameTheirCause(t *testing.T) {
	wantQueueErrors(t, map[string]string{
		"steps: 10s":                              "give_way: 10s",
		"steps: {give_way: 10}":                   "needs a unit",
		"steps: {give_way: 0s}":                   "1ms",
		"steps: {max_bytes: 65MiB}":               "64MiB",
		"steps: {giveway: 1s}":                    "give_way",
		"limits: {cost_burst: 5}":                 "limits.cost_burst: this setting needs a cost_rate",
		"plans: {p: {cost_burst: 5}}":             "plans.p.cost_burst: this setting needs a cost_rate",
		"limits: {cost_rate: 5/s, cost_burst: 0}": "from 1",
	})
}

func TestStepSettingsWithoutEffectGetAWarning(t *testing.T) {
	for settings, want := range map[string]string{
		"storage: {step_bytes: 1GiB}": "while steps is off",
		"steps: {give_way: 1s}":       "unless the queue has fair_share or several priority_levels",
		"steps: {give_way: 1s}, priority_levels: 2, single_active_consumer: true": "no effect with single_active_consumer",
	} {
		_, warnings, err := Parse("f", []byte("nats: {url: nats://n}\nqueues: [{name: q, "+settings+"}]"), nil)
		if err != nil || len(warnings) != 1 || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%s: got %v and %v, want one warning with %q", settings, warnings, err, want)
		}
	}
}
