package config

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Expand returns the configuration file data with all that its queues inherit written into each queue. The result has
// no defaults section, preset, storage.size, anchors or comments, and gives the same queue definitions. Secrets and
// variables stay as they are written, except where a switch or a size needs their value.
//
// The parameters, and the errors for an invalid file, are those of [Parse].
func Expand(file string, data []byte, lookup func(string) (string, bool)) ([]byte, error) {
	d := newDecoder(file, len(data), orNoVariables(lookup))
	if _, _, err := d.parse(data); err != nil {
		return nil, err
	}
	return d.expanded()
}

// LoadExpanded is like [LoadForTools], but also returns the file as [Expand] writes it.
func LoadExpanded(path string) (c *Config, text []byte, warnings []Problem, err error) {
	var d *decoder
	if c, warnings, err = load(path, func(made *decoder) { d, made.forTools = made, true }); err != nil {
		return nil, nil, warnings, err
	}
	text, err = d.expanded()
	return c, text, warnings, err
}

// expanded encodes the valid file that d has decoded.
func (d *decoder) expanded() ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(plain(d.flat, root)), encoder.Close()); err != nil {
		return nil, fmt.Errorf("config: %w", err)
	}
	if text.Len() > maxFileSize {
		return nil, errors.New("config: the expanded file would be larger than the limit of 1MiB: move long lists of tenants from defaults to the queues that need them")
	}
	return text.Bytes(), nil
}

// plain returns a copy of n, the flat value of the setting f, without comments, anchors, tags and the settings of [loadOnly].
func plain(n *yaml.Node, f field) *yaml.Node {
	out := &yaml.Node{Kind: n.Kind, Value: n.Value}
	switch n.Kind {
	case yaml.MappingNode:
		for p := range slices.Chunk(n.Content, 2) {
			if part := f.part(p[0].Value); !part.isLoadOnly() {
				out.Content = append(out.Content, plain(p[0], field{}), plain(p[1], part))
			}
		}
	case yaml.SequenceNode:
		for _, item := range n.Content {
			out.Content = append(out.Content, plain(item, f.item()))
		}
		// In a flow, the encoder would quote a variable, which changes the meaning of an empty one.
		if !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return item.Kind != yaml.ScalarNode || strings.Contains(item.Value, "$") }) {
			out.Style = yaml.FlowStyle
		}
	default:
		if (value{Node: *n}).isQuoted() {
			out.Style = yaml.DoubleQuotedStyle
		}
	}
	return out
}
