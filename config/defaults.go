package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// This file gives each queue the settings that it inherits. The result is a YAML tree in which each queue has all of its
// settings, so decoding, validation and stored definitions know nothing of inheritance.

// loadOnly declares the settings that stand for other settings. They are checked like all others, but a [Config] does
// not keep them. The tag "before" has the path of the setting that follows each one in its section.
type loadOnly struct {
	// Settings for all queues. It takes every setting of a queue except `name`, `sources`, `subscribe` and `schedules`. A queue's own settings are merged into these.
	Defaults Queue `yaml:"defaults" before:"queues"`
	// With `recommended`, the queue starts from the recommended settings. Its own settings and those under `defaults` override them. Default: none.
	Preset string `yaml:"preset" oneof:"recommended none" before:"queues[].revision"`
	// The total size limit of the queue's streams. Each stream gets a fixed fraction of it, unless you set that stream's own limit. Absent: 4GiB with the preset, else no limit.
	Size int64 `yaml:"size" as:"size" range:"64MiB 1048576GiB" before:"queues[].storage.journal_bytes"`
}

// notInDefaults lists the settings that would give every queue the same name or the same jobs.
var notInDefaults = []string{"name", "sources", "subscribe", "schedules"}

// queueField describes one queue.
var queueField = root.child("queues").item()

// maxInherited is how many values all queues together may inherit from the defaults section. It keeps a small file from
// expanding into a huge one.
const maxInherited = 500_000

// resolve returns the tree to decode for the file whose root is n. That is n itself, unless the file has a defaults
// section, a preset, a storage.size or a queue that is only a name.
func (d *decoder) resolve(n *yaml.Node) *yaml.Node {
	trial := d.scratch()
	d.flat = trial.flatten(n, "", root)
	d.merges = trial.merges
	queues := itemsOf(find(d.flat, "queues"))
	inherits := func(q *yaml.Node) bool {
		return isBareName(q) || cmp.Or(find(q, "preset"), find(q, "storage", "size")) != nil
	}
	if find(d.flat, "defaults") == nil && !slices.ContainsFunc(queues, inherits) {
		return n
	}
	d.problems, d.warnings, d.reported, d.bad, d.stopped = trial.problems, trial.warnings, trial.reported, trial.bad, trial.stopped
	d.inherits = true
	if _, most, _ := queueField.itemBounds(); d.stopped || len(queues) > most {
		return d.flat
	}
	d.warnOfBareNames(queues)
	defaults := d.takeDefaults(len(queues))
	inOrder := d.queuesOfSingleConsumers()
	for i, q := range queues {
		if isBareName(q) {
			q = newMapping(q, newScalar(q, "name"), q)
		}
		if q.Kind == yaml.MappingNode {
			queues[i] = d.resolveQueue(defaults, q, index("queues", i), inOrder[d.textOf(find(q, "name"))])
		}
	}
	return d.flat
}

// scratch returns a decoder for a trial, whose problems do not count.
func (d *decoder) scratch() *decoder {
	trial := newDecoder(d.file, 0, d.lookup)
	trial.budget = d.budget
	return trial
}

// isBareName reports whether an item of the list of queues is meant as a name. With a colon, it is rather a mapping that
// lacks a space.
func isBareName(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && value{Node: *n}.describe() != "an empty value" && !strings.Contains(variableForm.ReplaceAllString(n.Value, ""), ":")
}

// takeDefaults returns the defaults section for the given number of queues, or nil if there is no usable one. It leaves a
// copy in the file, so that a value is checked even if every queue replaces it.
func (d *decoder) takeDefaults(queues int) *yaml.Node {
	defaults := find(d.flat, "defaults")
	if defaults == nil || defaults.Kind != yaml.MappingNode {
		return nil
	}
	for _, key := range notInDefaults {
		if i := indexOfKey(defaults, key); i >= 0 {
			d.problemAt(defaults.Content[i], join("defaults", key), "this setting cannot be shared by all queues: move it to one queue")
			removeKey(defaults, key)
		}
	}
	inherited := countValues(defaults, queueField) * queues
	if inherited > maxInherited {
		d.problemAt(defaults, "defaults", "the queues inherit more than %d values together: move long lists of tenants to the queues that need them", maxInherited)
		d.stopped = true
		return nil
	}
	d.budget += 2 * inherited // reading a mapping counts twice
	d.flat.Content[indexOfKey(d.flat, "defaults")+1] = d.withoutOff(defaults, queueField)
	return defaults
}

// countValues returns the number of values that are decoded for n, which is the flat value of the setting f.
func countValues(n *yaml.Node, f field) int {
	if n.Kind != yaml.MappingNode || !f.isMapping() {
		return 1 + len(n.Content)
	}
	count := 1
	for p := range slices.Chunk(n.Content, 2) {
		count += countValues(p[1], f.part(p[0].Value))
	}
	return count
}

// queuesOfSingleConsumers returns the names of the queues whose capsule sets single_active_consumer.
func (d *decoder) queuesOfSingleConsumers() map[string]bool {
	names := map[string]bool{}
	if n := find(d.flat, "capsules"); n != nil {
		var capsules []Capsule
		d.scratch().read(n, "capsules", root.child("capsules"), reflect.ValueOf(&capsules).Elem())
		for _, c := range capsules {
			for _, name := range c.Queues {
				names[name] = names[name] || c.SingleActiveConsumer
			}
		}
	}
	return names
}

// resolveQueue returns all settings of the queue whose own settings are own. defaults may be nil. isSingle is true if a
// capsule gives the queue a single active consumer.
func (d *decoder) resolveQueue(defaults, own *yaml.Node, at string, isSingle bool) *yaml.Node {
	q := d.overlay(defaults, own, at, queueField)
	isSingle = isSingle || d.isBool(find(q, "single_active_consumer"), true)
	if shared := find(defaults, "fair_share"); isSingle && d.isEmpty(find(own, "fair_share")) && !d.isEmpty(shared) && !d.isOff(shared, queueField.child("fair_share")) {
		d.problemAt(shared, at+".fair_share", "queue %s has a single active consumer, and this fair share would change the order of its jobs: "+
			"write fair_share: false on that queue, or fair_share: true if its tenants should take turns", shorten(d.textOf(find(own, "name"))))
	}
	q = d.overlay(d.presetFor(q, isSingle), q, at, queueField)
	q = d.overlay(d.sizesFor(q), q, at, queueField)
	return d.withoutOff(q, queueField)
}

// overlay returns the value of the setting f if own is written over inherited. Both are flat, either may be nil, and
// neither is changed. Mappings merge by key, except key_from. Any other value replaces the inherited one.
func (d *decoder) overlay(inherited, own *yaml.Node, at string, f field) *yaml.Node {
	switch {
	case inherited == nil || own == nil:
		return cmp.Or(own, inherited)
	case d.isEmpty(own) && (f.isMapping() || f.isList()): // an empty section counts as absent
		if strings.Contains(own.Value, "$") {
			d.warnAt(own, at, emptyVariableWarning)
		}
		return inherited
	case !f.isMapping() || f.key == "key_from" || d.isOff(own, f):
		return own
	}
	below, above := d.longForm(inherited, f), d.longForm(own, f)
	if below.Kind != yaml.MappingNode || above.Kind != yaml.MappingNode {
		return own
	}
	left := map[string]*yaml.Node{}
	for p := range slices.Chunk(below.Content, 2) {
		left[d.textOf(p[0])] = p[1]
	}
	if f.isSwitchable() {
		delete(left, "enabled") // writing the section turns it on
	}
	merged := withContent(above)
	for p := range slices.Chunk(above.Content, 2) {
		key := d.textOf(p[0])
		merged.Content = append(merged.Content, p[0], d.overlay(left[key], p[1], join(at, key), f.part(key)))
		delete(left, key)
	}
	if len(left) == 0 && own.Kind == yaml.ScalarNode {
		return own // the short form says it all, and may be a variable
	}
	for p := range slices.Chunk(below.Content, 2) {
		if left[d.textOf(p[0])] != nil {
			merged.Content = append(merged.Content, p...)
		}
	}
	return merged
}

// withoutOff returns a copy of n, the value of the setting f, without the settings that false switches off.
func (d *decoder) withoutOff(n *yaml.Node, f field) *yaml.Node {
	if n.Kind != yaml.MappingNode || !f.isMapping() {
		return n
	}
	rest := withContent(n)
	for p := range slices.Chunk(n.Content, 2) {
		part := f.part(p[0].Value)
		if canBeOff := f.shape() == reflect.Map || part.isOffIfAbsent(); !canBeOff || !d.isOff(p[1], part) {
			rest.Content = append(rest.Content, p[0], d.withoutOff(p[1], part))
		}
	}
	return rest
}

// neverOff lists the settings without a default tag that still apply if they are absent. False would mislead there.
var neverOff = []string{"queues[].revision", "queues[].retry", "queues[].storage", "queues[].limits.max_retrying", "queues[].dead_letters.min_age"}

// isOffIfAbsent reports whether f is a setting of a queue that is not a switch, and that has no effect if it is absent.
// In a file with inheritance, false removes such a setting.
func (f field) isOffIfAbsent() bool {
	switch {
	case f.key == "preset" || f.key == "priority_levels":
		return true
	case !strings.HasPrefix(f.path, "queues[].") || strings.Count(f.path, "[]") > 1 || slices.Contains(neverOff, f.path):
		return false
	case f.isSwitchable() || f.hasKind("bool", "cancel") || f.Tag.Get("oneof") != "":
		return false
	}
	isText := f.kind != nil && f.kind.read == nil && !f.isMapping() && !f.isList()
	return !isText && slices.Contains([]string{"", "0", "0s"}, f.Tag.Get("default"))
}
