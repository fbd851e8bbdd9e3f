package config

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func parseScheduled(settings string) (*Config, []Problem, error) {
	text := "nats: {url: nats://127.0.0.1:4222}\nqueues: [{name: q, priority_levels: [high, low], " + settings + "}]\n"
	return Parse("f.yaml", []byte(text), func(string) (string, bool) { return "", false })
}

func TestAScheduleKeepsItsJobSettingsInTheStoredDefinition(t *testing.T) {
	c, _, err := parseScheduled("limits: {max_schedules_per_key: 3}, schedules: [{name: s, every: 1m, priority: high, kind: report, headers: {X-Region: eu}}]")
	if err != nil {
		t.Fatal(err)
	}
	var back Queue
	if text, _ := json.Marshal(c.Queues[0]); json.Unmarshal(text, &back) != nil || !reflect.DeepEqual(back, c.Queues[0]) {
		t.Fatalf("%s is read as %+v", text, back)
	}
	if s := back.Schedules[0]; *s.Priority != 0 || s.Kind != "report" || (*s.Headers)["X-Region"] != "eu" || back.Limits.MaxSchedulesPerKey != 3 {
		t.Errorf("%+v", back)
	}
}

func TestAScheduleRefusesWhatAPublishWould(t *testing.T) {
	for setting, want := range map[string]string{
		"priority: urgent":                  "urgent",
		"kind: " + strings.Repeat("k", 129): "the limit for a job's kind is 128",
		"headers: {Nats-Msg-Id: x}":         "not a valid name for an application header",
		"headers: {a: x, A: y}":             "given twice",
		"headers: {traceparent: x}":         "reserved",
		`headers: {a: "x\ny"}`:              "control",
		"lock: " + strings.Repeat("k", 257): "the limit for a lock is 256",
		"lock_limit: 2":                     "needs a lock",
		"lock: a, lock_limit: 0":            "from 1 to 1000000",
		"lock: a, lock_limit: 1000001":      "from 1 to 1000000",
		"headers: [a]":                      "expected a mapping",
		strings.ReplaceAll("headers: {a: V, b: V, c: V}", "V", strings.Repeat("v", 3000)): "the limit is 8192",
	} {
		if _, _, err := parseScheduled("schedules: [{name: s, every: 1m, " + setting + "}]"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", setting, err, want)
		}
	}
}

func TestAShortDedupWindowWarnsOfDoubledTicks(t *testing.T) {
	_, warnings, err := parseScheduled("dedup_window: 5s, limits: {max_schedules_per_key: 1}")
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0].Message, "twice") {
		t.Errorf("%v, %v", warnings, err)
	}
}

func TestAScheduleHasNoLockInASerialQueue(t *testing.T) {
	for _, setting := range []string{"ordered_keys", "single_active_consumer"} {
		if _, _, err := parseScheduled(setting + ": true, schedules: [{name: s, every: 1m, lock: a}]"); err == nil || !strings.Contains(err.Error(), "cannot be combined with "+setting) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
