package config

import (
	"cmp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// This file reads YAML's merges (<<), and warns where they do less or more than they seem to. It only warns, because
// such files must keep loading.

const defaultsAdvice = "Settings under the top-level key defaults need no anchor, and merge with a queue's own: see docs/configuration.md"

// pair is a key of a YAML mapping and its value, which has not been decoded yet.
type pair struct {
	key, value *yaml.Node
	isMerged   bool         // the key comes from a merge (<<)
	hidden     []*yaml.Node // the merged values that this one replaces
}

// pairs returns the entries of a YAML mapping in file order, followed by the merged entries (<<: *base), and adds them
// to seen. A duplicate key is reported as a problem and returned once. A merged key that is already present is skipped.
// depth is the current nesting depth of merges.
func (d *decoder) pairs(n *yaml.Node, at string, seen map[string]pair, depth int) (all []pair) {
	where := n
	if n = d.resolveAlias(n, at); d.stopped {
		return nil
	}
	var merged []*yaml.Node
	switch {
	case depth > 8: // this also stops a cycle of merges
		d.problemAt(where, at, "merges (<<) are nested too deep")
		d.stopped = true
	case n.Kind == yaml.SequenceNode:
		merged = n.Content
	case n.Kind != yaml.MappingNode:
		d.problemAt(where, at, "a merge (<<) needs a mapping, as in <<: *defaults")
	default:
		own := map[string]*yaml.Node{} // the keys of n itself
		for p := range slices.Chunk(n.Content, 2) {
			key := cmp.Or(p[0].Alias, p[0])
			switch first, twice := seen[key.Value]; {
			case key.Kind == yaml.MappingNode && p[0].Alias != nil:
				d.problemAt(p[0], at, "an alias of a mapping cannot be a key: to merge it, write <<: *%s", shorten(p[0].Value))
			case key.Kind != yaml.ScalarNode:
				d.problemAt(key, at, "a key must be plain text, not a list or a mapping")
			case key.Tag == "!!merge" && d.lookup != nil:
				merged = append(merged, p[1])
			case !twice:
				seen[key.Value] = pair{key: key, value: p[1], isMerged: depth > 0}
				all = append(all, seen[key.Value])
			case depth == 0:
				d.problemAt(key, join(at, key.Value), "this key appears twice, first on line %d: remove one of the two", first.key.Line)
			case own[key.Value] != nil:
				d.warnOnceAt(key, join(at, key.Value), "this key appears twice, and only the one on line %d counts: remove one of the two. %s", own[key.Value].Line, defaultsAdvice)
			default:
				first.hidden = append(first.hidden, p[1])
				seen[key.Value] = first
			}
			own[key.Value] = cmp.Or(own[key.Value], key)
		}
	}
	for _, m := range merged {
		all = append(all, d.pairs(m, at, seen, depth+1)...)
	}
	return all
}

// merge is a setting that comes from a merge, or that replaces a merged value.
type merge struct {
	pair
	at string
	f  field
}

// warnOfMerges warns if a queue loses nested settings of a merge, or if a merge gives a single active consumer a fair share.
func (d *decoder) warnOfMerges(c *Config) {
	if len(d.problems) > 0 {
		return
	}
	unordered := map[string]string{}
	for i, q := range c.Queues {
		if q.SingleActiveConsumer && q.FairShare.Enabled {
			unordered[index("queues", i)+".fair_share"] = q.Name
		}
	}
	trial := d.scratch()
	trial.budget += maxAliased
	for _, m := range d.merges {
		if name := unordered[m.at]; name != "" && m.isMerged {
			d.warnAt(m.key, m.at, "queue %s has a single active consumer, and this merged (<<) fair_share changes the order of its jobs: write fair_share: false on that queue. "+
				"The top-level defaults: {preset: recommended} gives such a queue no fair share", name)
		}
		if !strings.HasPrefix(m.at, "queues[") || len(m.hidden) == 0 {
			continue
		}
		kept := trial.flatten(m.value, m.at, m.f)
		for _, hidden := range m.hidden {
			hidden = trial.flatten(hidden, m.at, m.f)
			if lost := d.lostSettings(hidden, kept, m.at, m.f); len(lost) > 0 && !trial.stopped {
				d.warnAt(m.key, m.at, "this replaces the whole merged (<<) value of line %d, so the queue loses %s. %s", hidden.Line, listOf(lost, "and"), defaultsAdvice)
			}
		}
	}
}

// lostSettings returns the paths, within the setting f, of what a queue loses because kept replaces hidden. A setting is
// not lost if its section is switched off, or if the queue has the same value in another way.
func (d *decoder) lostSettings(hidden, kept *yaml.Node, at string, f field) (lost []string) {
	if !f.isMapping() || f.key == "key_from" || d.isOff(kept, f) || d.isOff(hidden, f) {
		return nil
	}
	if hidden, kept = d.longForm(hidden, f), d.longForm(kept, f); hidden.Kind != yaml.MappingNode {
		return nil
	}
	written := map[string]*yaml.Node{}
	for p := range slices.Chunk(kept.Content, 2) {
		written[p[0].Value] = p[1]
	}
	for p := range slices.Chunk(hidden.Content, 2) {
		key := p[0].Value
		here, part := join(at, key), f.part(key)
		switch other := d.nodes[here]; {
		case written[key] != nil:
			for _, inner := range d.lostSettings(p[1], written[key], here, part) {
				lost = append(lost, join("", key)+"."+inner)
			}
		case other != nil && other.Value == p[1].Value:
		case other == nil && p[1].Kind == yaml.ScalarNode && (p[1].Value == part.Tag.Get("default") || part.hasKind("bool") && part.Tag.Get("default") == "" && d.isBool(p[1], false)):
		default:
			lost = append(lost, join("", key))
		}
	}
	return lost
}

// warnOfBareNames warns of each queue that is only a name, if the file shares its settings by merges and not by defaults.
func (d *decoder) warnOfBareNames(queues []*yaml.Node) {
	if find(d.flat, "defaults") != nil || !slices.ContainsFunc(d.merges, func(m merge) bool { return m.isMerged && strings.HasPrefix(m.at, "queues[") }) {
		return
	}
	for i, q := range queues {
		if isBareName(q) {
			d.warnAt(q, index("queues", i), "this queue gets none of the settings that other queues merge (<<). %s", defaultsAdvice)
		}
	}
}
