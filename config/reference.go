package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// ReferencePage returns a Markdown page that documents all settings.
func ReferencePage() []byte {
	var schema any
	_ = json.Unmarshal([]byte(Schema), &schema) // cannot fail: the schema is generated and tested
	descriptions := map[string]string{}
	collectDescriptions(schema, root, descriptions)
	return referencePage(descriptions)
}

// collectDescriptions walks the part of the JSON Schema that belongs to f, and stores each setting's description in
// descriptions under the setting's path.
func collectDescriptions(schema any, f field, descriptions map[string]string) {
	node, ok := schema.(map[string]any)
	if !ok {
		return
	}
	properties, _ := node["properties"].(map[string]any)
	for _, part := range f.fields {
		if property, ok := properties[part.key].(map[string]any); ok {
			descriptions[part.path], _ = property["description"].(string)
			collectDescriptions(property, part, descriptions)
		}
	}
	alternatives, _ := node["anyOf"].([]any)
	for _, inner := range append(alternatives, node["items"], node["additionalProperties"]) {
		collectDescriptions(inner, f, descriptions)
	}
}

// isReloadable reports whether a running agent applies a change of the setting at path without a restart. The agent's
// tests compare the generated reference with the real behaviour.
func isReloadable(path string) bool {
	switch path {
	case "agent.drain_timeout", "capsules[].queues", "capsules[].order", "capsules[].concurrency", "capsules[].lease", "capsules[].failing_after", "capsules[].allow_uids", "capsules[].allow_gids":
		return true
	case "queues[].name", "queues[].storage.type": // JetStream cannot change a stream's storage type
		return false
	}
	return strings.HasPrefix(path, "queues[].") || strings.HasPrefix(path, "events.") || strings.HasPrefix(path, "dashboard.")
}

// referencePage renders the configuration reference as Markdown. descriptions maps each setting's path to its
// description.
func referencePage(descriptions map[string]string) []byte {
	b := []byte(`# Configuration reference

For examples, see the [configuration guide](configuration.md). <!-- make docs writes this page -->

- On SIGHUP, the agent applies settings marked *live*, and adds new queues and capsules. Other changes need a restart. That includes deleting a queue or capsule, and removing a queue from a capsule.
- In paths, ` + "`[]`" + ` means any list item, and ` + "`*`" + ` means a name that you choose.
- The defaults are those of a queue without [the preset](configuration.md#the-recommended-settings).
`)
	root.visit(func(f field) {
		path, meaning, def, live, required := f.path, descriptions[f.path], f.Tag.Get("default"), "", f.Tag.Get("required") != ""
		for _, lead := range []string{" Default: ", " Absent: "} {
			if before, after, ok := strings.Cut(meaning, lead); ok {
				meaning, def = before, strings.TrimSuffix(after, ".")
			}
		}
		kind, bounds := describeType(f, f.Type)
		if f.path == "nats.url" {
			kind = "NATS address, or list of them"
		}
		if !strings.Contains(path, ".") {
			b = fmt.Appendf(b, "\n## `%s`\n\n%s", path, meaning)
			if required {
				b = append(b, " Required."...)
			}
			if bounds != "" {
				b = fmt.Appendf(b, " List %s.", strings.Replace(bounds, "items", path, 1))
			}
			if f.isLoadOnly() {
				b = append(b, '\n')
				return
			}
			b = append(b, "\n\n| key | type | default | range | live | meaning |\n| --- | --- | --- | --- | --- | --- |\n"...)
			return
		}
		if required {
			def = "required"
		} else if def != "" && !strings.ContainsAny(def, " ;") || strings.HasPrefix(def, "[") {
			def = "`" + def + "`"
		}
		path = "`" + path + "`"
		if kind == "mapping" {
			path = "**" + path + "**"
		} else if isReloadable(strings.Trim(path, "`")) {
			live = "live"
		}
		b = fmt.Appendf(b, "| %s | %s | %s | %s | %s | %s |\n", path, kind, def, bounds, live, strings.ReplaceAll(meaning, "|", "\\|"))
	})
	return b
}

// visit calls do for every setting below f, depth first and in the order of the struct fields.
func (f field) visit(do func(field)) {
	for _, part := range f.fields {
		if do(part); !part.isLoadOnly() { // the settings of defaults are the queue's
			part.visit(do)
		}
	}
}

// describeType returns the text for the type and range columns of the setting f in the configuration reference. t is
// the Go type of the setting, or of its items in a recursive call.
func describeType(f field, t reflect.Type) (kind, bounds string) {
	switch t.Kind() {
	case reflect.Pointer:
		return describeType(f, t.Elem())
	case reflect.Slice, reflect.Map:
		least, most, of := f.itemBounds()
		if bounds = fmt.Sprintf("%d to %d items", least, most); least == 0 {
			bounds = fmt.Sprintf("up to %d items", most)
		}
		item, each := describeType(f, t.Elem())
		if each != "" {
			bounds += ", each " + each
		}
		if kind = "mapping to " + item + "s"; t.Kind() == reflect.Slice {
			kind, _, _ = strings.Cut("list of "+of, " such as")
		}
		return kind, bounds
	}
	switch {
	case f.key == "fair_share", f.key == "steps":
		return "true, false or a mapping", ""
	case f.key == "history":
		return "duration or mapping", ""
	case f.kind == nil:
		return "mapping", ""
	}
	trim := func(s string, starts ...string) string {
		for _, start := range starts {
			s = strings.TrimPrefix(s, start)
		}
		return s
	}
	kind, _, _ = strings.Cut(trim(f.kind.expected, "an ", "a "), " such as")
	if f.kind.read == nil {
		bounds = trim(f.kind.rule, "write ", "it ")
	} else if f.Tag.Get("range") != "" {
		bounds = trim(f.requirement(), "be ", "from ")
	}
	return kind, bounds
}
