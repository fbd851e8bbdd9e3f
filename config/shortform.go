package config

import (
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// sectionExamples holds an example of each section, for the error message about a scalar in place of that section.
var sectionExamples = map[string]string{
	"nats":         "{url: nats://HOST:4222}",
	"embedded":     "{store_dir: ./data}",
	"tls":          "{ca: ca.pem}",
	"listen":       "{socket: /run/fairlead/agent.sock}",
	"log":          "{level: debug}",
	"metrics":      "{top_keys: 10}",
	"readiness":    "{broker: false}",
	"outbox":       "{url: env:DATABASE_URL}",
	"defaults":     "{preset: recommended}",
	"queues":       "{name: orders}",
	"capsules":     "{name: primary, queues: [orders]}",
	"compress":     "{min_bytes: 1KiB}",
	"dead_letters": "{max_age: 7d}",
	"key_from":     "{header: X-Tenant} or {json: tenant.id}",
	"limits":       "{max_messages: 100000}",
	"retry":        "{max_attempts: 5}",
	"steps":        "{give_way: 10s}",
	"storage":      "{type: memory}",
	"tenants":      "{acme: premium}",
	"weights":      "{acme: 3}",
}

// optionalSections lists the sections whose presence turns a feature on.
var optionalSections = []string{"compress", "embedded", "history", "steps"}

// readShortForm decodes a scalar that abbreviates a section or a one-item list, such as "history: 24h". It returns
// false if v is not such an abbreviation.
func (d *decoder) readShortForm(v value, at string, f field, into reflect.Value) bool {
	if f.kind != nil {
		// A value with a comma or space is meant as several items. Parsing "1s, 5s" as one duration would add them up.
		single := into.Kind() == reflect.Slice && f.key != "url" && !strings.ContainsAny(v.Value, ", ")
		if single {
			into.Set(reflect.MakeSlice(into.Type(), 1, 1))
			d.set(v, at, f, into.Index(0))
		}
		return single
	}
	defaults := value{Kind: yaml.MappingNode}
	on, isSwitch := readSwitch(v.Value)
	switch word := strings.ToLower(v.Value); {
	case f.key == "compress" && (word == "gzip" || word == "none"):
		on, isSwitch = word == "gzip", true
	case f.key == "history" && !isSwitch:
		if age, err := parse.Duration(v.Value); err != nil || age != 0 {
			d.set(defaults, at, f, into)
			d.set(v, at, f.child("max_age"), into.Elem().FieldByName("MaxAge"))
		}
		return true
	}
	switch {
	case isSwitch && f.child("enabled").key != "":
		into.FieldByName("Enabled").SetBool(on)
	case !isSwitch || !slices.Contains(optionalSections, f.key):
		return false
	case on:
		d.set(defaults, at, f, into)
	default:
		delete(d.nodes, at) // treat the key as absent
	}
	return true
}
