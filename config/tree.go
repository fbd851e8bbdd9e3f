package config

import (
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// This file has the operations on a file's YAML tree that come before decoding. Each value keeps its position, so a
// later problem names the line where the value was written.

// flatten returns a copy of n, the value of the setting f, without aliases, merges (<<) and x- keys. It leaves the
// values of unknown keys and of a wrong type as they are, for [decoder.read] to report.
func (d *decoder) flatten(n *yaml.Node, at string, f field) *yaml.Node {
	n = d.resolveAlias(n, at)
	flat := withContent(n)
	switch {
	case d.stopped || f.Type == nil:
		return n
	case n.Kind == yaml.SequenceNode && (f.isList() || f.key == "priority_levels"):
		for i, item := range n.Content {
			flat.Content = append(flat.Content, d.flatten(item, index(at, i), f.item()))
		}
	case n.Kind == yaml.MappingNode && f.isMapping():
		seen := map[string]pair{}
		for _, p := range d.pairs(n, at, seen, 0) {
			if at == "" && strings.HasPrefix(p.key.Value, "x-") {
				continue
			}
			here, part := join(at, p.key.Value), f.part(p.key.Value)
			flat.Content = append(flat.Content, p.key, d.flatten(p.value, here, part))
			if p = seen[p.key.Value]; p.isMerged || len(p.hidden) > 0 {
				d.merges = append(d.merges, merge{p, here, part})
			}
		}
	default:
		return n
	}
	return flat
}

// withContent returns a copy of n that has other content.
func withContent(n *yaml.Node, content ...*yaml.Node) *yaml.Node {
	other := *n
	other.Content = content
	return &other
}

// newScalar returns a scalar at the position of n.
func newScalar(n *yaml.Node, text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: n.Line, Column: n.Column}
}

// newMapping returns a mapping at the position of n. In content, keys and values alternate.
func newMapping(n *yaml.Node, content ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: content, Line: n.Line, Column: n.Column}
}

// indexOfKey returns the index of a key in the content of the flat mapping n, or -1. n may be nil or another kind of node.
func indexOfKey(n *yaml.Node, key string) int {
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// find returns the value that the keys lead to from the flat mapping n, or nil.
func find(n *yaml.Node, keys ...string) *yaml.Node {
	for _, key := range keys {
		i := indexOfKey(n, key)
		if i < 0 {
			return nil
		}
		n = n.Content[i+1]
	}
	return n
}

// removeKey removes a key from the flat mapping n, if it has one.
func removeKey(n *yaml.Node, key string) {
	if i := indexOfKey(n, key); i >= 0 {
		n.Content = slices.Delete(n.Content, i, i+2)
	}
}

// itemsOf returns the items of n, or nil if n is not a list.
func itemsOf(n *yaml.Node) []*yaml.Node {
	if n == nil || n.Kind != yaml.SequenceNode {
		return nil
	}
	return n.Content
}

// textOf returns the text of the scalar n with its variables expanded. It returns the text as written if that fails,
// and "" if n is nil or not a scalar.
func (d *decoder) textOf(n *yaml.Node) string {
	if n == nil || n.Kind != yaml.ScalarNode {
		return ""
	}
	if text, err := expand(n.Value, d.lookup); err == nil {
		return text
	}
	return n.Value
}

// isEmpty reports whether n is nil, or has no value.
func (d *decoder) isEmpty(n *yaml.Node) bool {
	return n == nil || value{Node: *n}.describe() == "an empty value" || n.Kind == yaml.ScalarNode && !(value{Node: *n}).isQuoted() && d.textOf(n) == ""
}

// isBool reports whether n is a spelling of the boolean want.
func (d *decoder) isBool(n *yaml.Node, want bool) bool {
	got, err := parse.Bool(d.textOf(n))
	return err == nil && got == want
}

// isOff reports whether n switches off the setting or the section f.
func (d *decoder) isOff(n *yaml.Node, f field) bool {
	text := d.textOf(n)
	on, isSwitch := readSwitch(text)
	switch {
	case f.hasKind("plan"): // off and no are valid names of plans
		return strings.EqualFold(text, "false")
	case isSwitch:
		return !on
	case f.key == "compress":
		return strings.EqualFold(text, "none")
	case f.key == "history":
		age, err := parse.Duration(text)
		return err == nil && age == 0
	}
	return f.child("enabled").key != "" && d.isBool(find(n, "enabled"), false)
}

// longForm returns the mapping that a short form such as "history: 24h" or "steps: true" stands for. It returns any
// other value unchanged.
func (d *decoder) longForm(n *yaml.Node, f field) *yaml.Node {
	text := d.textOf(n)
	on, isSwitch := readSwitch(text)
	switch {
	case n.Kind != yaml.ScalarNode || d.isOff(n, f):
	case on && isSwitch && f.isSwitchable(), f.key == "compress" && strings.EqualFold(text, "gzip"):
		return newMapping(n)
	case f.key == "history":
		if _, err := parse.Duration(text); err == nil {
			return newMapping(n, newScalar(n, "max_age"), n)
		}
	}
	return n
}

// shape returns the kind of the setting's Go type, without a pointer.
func (f field) shape() reflect.Kind {
	switch {
	case f.Type == nil:
		return reflect.Invalid
	case f.Type.Kind() == reflect.Pointer:
		return f.Type.Elem().Kind()
	}
	return f.Type.Kind()
}

func (f field) isList() bool { return f.shape() == reflect.Slice }

// isMapping reports whether the setting is a section, or a mapping with names such as those of tenants.
func (f field) isMapping() bool {
	return f.shape() == reflect.Map || f.shape() == reflect.Struct && f.kind == nil
}

// isSwitchable reports whether the setting is a section that can also be written as true or false.
func (f field) isSwitchable() bool {
	return f.child("enabled").key != "" || slices.Contains(optionalSections, f.key)
}

// item returns the description of one item of the list or mapping f.
func (f field) item() field {
	if f.Type.Kind() == reflect.Pointer {
		f.Type = f.Type.Elem()
	}
	if f.isList() || f.shape() == reflect.Map {
		f.Type = f.Type.Elem()
	}
	f.key = ""
	return f
}

// part returns the description of the value under a key of the mapping f. It is the zero field for an unknown key.
func (f field) part(key string) field {
	if f.shape() == reflect.Map {
		return f.item()
	}
	return f.child(key)
}
