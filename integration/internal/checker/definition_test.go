package checker

import (
	"reflect"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// notDrawn gives the reason for each setting of a queue that no plan has. An entry covers the settings below it too.
var notDrawn = map[string]string{
	"revision":                     "both agents have the same file",
	"default_priority":             "every publish names its level",
	"starvation_guard":             "the rules require strict levels; the model tests of internal/core/queue draw it",
	"single_active_consumer":       "the scripts pull at both agents; the model tests of internal/core/queue draw it",
	"fair_share.enabled":           "it is drawn in the short form, fair_share: true",
	"fair_share.weights":           "no rule checks the order among tenants",
	"plans.weight":                 "no rule checks the order among tenants",
	"fair_share.key_from":          "every publish names its tenant",
	"tenants":                      "the scripts assign plans through the API",
	"schedules":                    "the scripts set schedules through the API",
	"sources":                      "the rules know only the jobs that came through a socket",
	"limits.max_delayed_per_key":   "it only refuses a publish",
	"limits.max_schedules_per_key": "it only refuses a schedule",
	"limits.max_payload":           "it only refuses a publish",
	"limits.cost_rate":             "the rules read payments from the tenant's budget; the model tests of internal/core/queue draw it",
	"limits.cost_burst":            "it needs limits.cost_rate",
	"retry.jitter":                 "the rules need to know when a backoff ends",
	"dead_letters.enabled":         "the rules find dead jobs through their letters",
	"dead_letters.max_age":         "the rules find dead jobs through their letters",
	"dead_letters.max_per_key":     "the rules find dead jobs through their letters",
	"dead_letters.retry_priority":  "the rules require that a job keeps its level",
	"dead_letters.evicted":         "the rules require that a job ends in one way",
	"history.max_jobs":             "the rules require that a history has every job",
	"history.max_output":           "the rules require that a history has every output",
	"steps.max_bytes":              "it only refuses a step",
	"compress":                     "the rules need to know the stored size of a payload",
	"storage.type":                 "a restart of NATS loses a queue in memory",
	"storage.replicas":             "the fleet has one server",
	"storage.compression":          "only NATS acts on it",
}

func TestEverySettingIsDrawnOrHasAReason(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range 30 {
		var file struct{ Queues []map[string]any }
		if err := yaml.Unmarshal([]byte(Draw(seed+1).Settings()), &file); err != nil {
			t.Fatal(err)
		}
		for _, queue := range file.Queues {
			addPaths(drawn, "", queue)
		}
	}
	listed := 0
	for _, path := range settingsOf(reflect.TypeFor[config.Queue](), "") {
		reason := notDrawn[path]
		if reason != "" {
			listed++
		}
		if drawn[path] == (reason != "") {
			t.Errorf("%s: drawn is %v, and the reason for not drawing it is %q", path, drawn[path], reason)
		}
	}
	if listed != len(notDrawn) {
		t.Errorf("only %d of the %d entries of notDrawn are settings", listed, len(notDrawn))
	}
}

func addPaths(paths map[string]bool, prefix string, settings map[string]any) {
	for name, value := range settings {
		path := strings.TrimSuffix(prefix+name, "."+config.DefaultPlan)
		paths[path] = true
		if nested, ok := value.(map[string]any); ok {
			addPaths(paths, path+".", nested)
		}
	}
}

// settingsOf returns the paths of a type's settings, except those below an entry of notDrawn.
func settingsOf(typ reflect.Type, prefix string) (paths []string) {
	if typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Map {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct {
		return nil
	}
	for field := range typ.Fields() {
		name := field.Tag.Get("yaml")
		if name == "" || name == "-" {
			continue
		}
		if paths = append(paths, prefix+name); notDrawn[prefix+name] == "" {
			paths = append(paths, settingsOf(field.Type, prefix+name+".")...)
		}
	}
	return paths
}
