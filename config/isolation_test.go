package config

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

// parseQueue reads one queue named q with the given settings, in flow style.
func parseQueue(settings string) (Queue, error) {
	c, _, err := Parse("f", []byte("nats: {url: nats://n}\nqueues: [{name: q, "+settings+"}]"), nil)
	if err != nil {
		return Queue{}, err
	}
	return c.Queues[0], nil
}

func mustQueue(t *testing.T, settings string) Queue {
	t.Helper()
	q, err := parseQueue(settings)
	if err != nil {
		t.Fatalf("%s: %v", settings, err)
	}
	return q
}

// wantQueueErrors checks that each of the settings is refused with an error that contains the given text.
func wantQueueErrors(t *testing.T, errorsBySettings map[string]string) {
	t.Helper()
	for settings, want := range errorsBySettings {
		if _, err := parseQueue(settings); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

// wantNotStored checks that the stored definition of a queue has none of the keys.
func wantNotStored(t *testing.T, q Queue, keys ...string) {
	t.Helper()
	stored, _ := json.Marshal(q)
	for _, key := range keys {
		if strings.Contains(string(stored), `"`+key+`"`) {
			t.Errorf("%s is in %s, so older agents would see another definition", key, stored)
		}
	}
}

func TestIsolationSettingsAreReadAndStored(t *testing.T) {
	q := mustQueue(t, `priority_levels: 2, fair_share: {by: time}, timeout: 10m, history: 2h, app_cancel: true,
  limits: {in_flight: 16, headroom: 1, rate: 20/d, burst: 3, cost_rate: 9000000000/m}, plans: {default: {cost_rate: 60000/d}}`)
	got := []any{q.FairShare.By, q.Timeout, *q.History, q.AppCancel, q.Limits, q.Plans[DefaultPlan].CostRate}
	want := []any{ShareByTime, 10 * time.Minute, History{MaxAge: 2 * time.Hour, MaxJobs: 100000, MaxOutput: 64 << 10}, true,
		Limits{Overflow: OverflowReject, InFlight: 16, Headroom: 1, Rate: Rate{20, 24 * time.Hour}, Burst: 3, CostRate: CostRate{9e9, time.Minute}},
		CostRate{60000, 24 * time.Hour}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	stored, _ := json.Marshal(q)
	var back Queue
	if err := json.Unmarshal(stored, &back); err != nil || !reflect.DeepEqual(back, q) {
		t.Errorf("%s came back as %+v (%v)", stored, back, err)
	}
}

func TestSettingsThatAreOffAreNotStored(t *testing.T) {
	off := mustQueue(t, "fair_share: {by: turns}, timeout: 0s, history: false, app_cancel: false, limits: {headroom: 0}, plans: {p: {}}")
	wantNotStored(t, off, "by", "timeout", "history", "app_cancel", "headroom", "burst", "cost_rate")
}

func TestIsolationSettingsNameWhatTheyNeed(t *testing.T) {
	wantQueueErrors(t, map[string]string{
		"priority_levels: 2, limits: {headroom: 1}":               "in_flight, which is not set",
		"limits: {headroom: 1, in_flight: 2}":                     "two priority_levels",
		"priority_levels: 2, limits: {headroom: 2, in_flight: 2}": "below in_flight",
		"limits: {burst: 2}":                                      "needs a rate",
		"limits: {cost_rate: 0/s}":                                "must be from 1",
		"fair_share: {by: money}":                                 "turns, time, cost",
		"history: 24":                                             "needs a unit",
	})
}
