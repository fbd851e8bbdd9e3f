package config

import "gopkg.in/yaml.v3"

// recommended has the settings of "preset: recommended". Its values must never change. They are part of each queue's
// stored definition, so an unchanged file would give older and newer agents different definitions.
var recommended = mustParseYAML(`
priority_levels: [high, medium, low]
fair_share: {by: time, spare_slots: true, slow_start: true, storage: true}
history: 24h
retry: {max_attempts: 12, backoff: [5s, 15s, 1m, 5m, 15m, 30m, 1h, 2h, 4h, 8h]}
unknown_kind_grace: 15m
steps: true
dead_letters: {overflow: ring}
limits: {max_schedules_per_key: 1000}
storage: {size: 4GiB}
`)

func mustParseYAML(text string) *yaml.Node {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		panic(err) // the text is constant, and a test parses it
	}
	return doc.Content[0]
}

// presetFor returns the settings that the preset gives to a queue with the written settings q, or nil if it has no
// preset. It leaves out each setting that would have no effect, or that would conflict with a written one. Those of a
// section that is switched off need no rule here, because [decoder.overlay] drops them.
func (d *decoder) presetFor(q *yaml.Node, hasSingleConsumer bool) *yaml.Node {
	name := find(q, "preset")
	if chosen, _ := queueField.child("preset").kind.read(d.textOf(name)); chosen != "recommended" {
		return nil
	}
	preset := d.supply(recommended, name)
	share := find(preset, "fair_share")
	switch {
	case hasSingleConsumer && d.isEmpty(find(q, "fair_share")):
		removeKey(preset, "fair_share")
	case hasSingleConsumer: // its one slot goes to the tenants by turns
		removeKey(share, "by")
		removeKey(share, "spare_slots")
		removeKey(share, "slow_start")
	case d.isBool(find(q, "fair_share", "spare_slots"), false):
		removeKey(share, "slow_start")
	}
	return preset
}

// streamParts lists the part of storage.size that each stream gets, whether or not the queue has the other streams. Like
// the preset, the parts must never change.
var streamParts = []struct {
	section, key string
	divisor      int64
}{
	{"limits", "max_bytes", 4},
	{"storage", "journal_bytes", 4},
	{"storage", "delayed_bytes", 4},
	{"storage", "dead_letter_bytes", 16},
	{"storage", "history_bytes", 16},
	{"storage", "step_bytes", 16},
	{"storage", "schedule_bytes", 64},
}

// sizesFor returns the sizes that storage.size gives to the streams of a queue with the settings q, or nil if it has no
// valid size.
func (d *decoder) sizesFor(q *yaml.Node) *yaml.Node {
	written := find(q, "storage", "size")
	size, err := queueField.child("storage").child("size").parseValue(value{Kind: yaml.ScalarNode, Value: d.textOf(written)}, nil)
	if err != nil {
		return nil
	}
	overflow, _ := queueField.child("limits").child("overflow").kind.read(d.textOf(find(q, "limits", "overflow")))
	sizes := newMapping(written)
	for _, part := range streamParts {
		if part.section == "limits" && overflow == OverflowNone {
			continue
		}
		if find(sizes, part.section) == nil {
			sizes.Content = append(sizes.Content, newScalar(written, part.section), newMapping(written))
		}
		section := find(sizes, part.section)
		section.Content = append(section.Content, newScalar(written, part.key), newScalar(written, formatSize(size.(int64)/part.divisor)))
	}
	return d.supply(sizes, written)
}

// supply returns a copy of the settings n at the position of origin, which is the value that stands for them. It notes
// that nobody wrote them.
func (d *decoder) supply(n, origin *yaml.Node) *yaml.Node {
	supplied := withContent(n)
	supplied.Line, supplied.Column = origin.Line, origin.Column
	for _, part := range n.Content {
		supplied.Content = append(supplied.Content, d.supply(part, origin))
	}
	d.supplied[supplied] = true
	d.budget++
	return supplied
}

// isSupplied reports whether the setting with this path comes from the preset or from storage.size.
func (d *decoder) isSupplied(at string) bool { return d.supplied[d.nodes[at]] }

// MinQueueSize is the smallest storage.size, in bytes.
const MinQueueSize = 64 << 20

// sizedStream names one stream by its queue and by the setting for its own size, such as limits.max_bytes.
type sizedStream struct{ queue, setting string }

// noteSizedStreams records in c which streams get their sizes from storage.size.
func (d *decoder) noteSizedStreams(c *Config) {
	for i, q := range c.Queues {
		for _, part := range streamParts {
			if setting := part.section + "." + part.key; d.isSupplied(index("queues", i) + "." + setting) {
				if c.sized == nil {
					c.sized = map[sizedStream]int64{}
				}
				c.sized[sizedStream{q.Name, setting}] = part.divisor
			}
		}
	}
}

// UsesSize reports whether any stream gets its size from storage.size.
func (c *Config) UsesSize() bool { return len(c.sized) > 0 }

// PartOfSize returns the bytes that one stream of a queue would get if storage.size were size. setting is the path of the
// stream's own size, such as limits.max_bytes. The result is 0 if the stream does not get its size from storage.size.
func (c *Config) PartOfSize(queue, setting string, size int64) int64 {
	if divisor := c.sized[sizedStream{queue, setting}]; divisor > 0 {
		return size / divisor
	}
	return 0
}
