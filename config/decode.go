package config

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// value is a YAML node after its alias was resolved and its variables were expanded.
type value struct {
	yaml.Node
	expanded bool // the text came from a variable
	secret   bool // the text may be a credential
}

// describe returns a phrase such as "a list" or "the number 5", for "expected …, not …" error messages. It classifies
// unquoted scalars by the core schema of YAML 1.2, in which the values yes, 1_000 and 0x10 are text.
func (v value) describe() string {
	switch {
	case v.Kind == yaml.MappingNode:
		return "a mapping"
	case v.Kind == yaml.SequenceNode:
		return "a list"
	case v.isQuoted():
	case slices.Contains([]string{"", "~", "null", "Null", "NULL"}, v.Value):
		return "an empty value"
	case boolForm.MatchString(v.Value):
		return v.Value
	case numberForm.MatchString(v.Value) && v.secret:
		return "a number"
	case numberForm.MatchString(v.Value):
		return "the number " + shorten(v.Value)
	}
	if v.secret {
		return "text"
	}
	return "the text " + strconv.Quote(shorten(v.Value))
}

// coreTags lists the standard YAML tags, which generated files often contain. The decoder ignores them, because each
// setting already has a type.
var coreTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq"}

// isQuoted reports whether the value is a quoted or block scalar, which YAML always treats as text.
func (v value) isQuoted() bool {
	return v.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0
}

// decoder decodes a tree of YAML nodes into the settings structs, and collects all problems. It visits only nodes that
// belong to a known field, so the structs bound the recursion depth for any input.
type decoder struct {
	file string
	// lookup returns a variable's value. It is nil for a stored queue definition, which has no variables and may have
	// keys from newer versions.
	lookup             func(string) (string, bool)
	exists             func(path string) bool // if nil, the file system is not checked
	folder             string                 // the folder of the file, or "" if it has none
	allowUnsynced      string                 // the value of allowUnsyncedVariable
	dev                bool                   // for LoadDev
	forTools           bool                   // for LoadForTools
	privateDir         string                 // for LoadPrivate
	queue              *Queue                 // the current queue; nil while its levels are unknown
	budget             int                    // how many more values may be read; limits alias expansion
	problems, warnings []Problem
	nodes              map[string]*yaml.Node // the values that the file sets, by path
	bad                map[string]bool       // the paths that already have a problem
	stopped            bool                  // a limit was reached, so decoding has stopped
	reported           map[Problem]bool      // the problems and warnings so far, without their paths

	flat     *yaml.Node          // the file without aliases and merges, and with what its queues inherit
	merges   []merge             // the settings that a merge (<<) brings or would have brought
	inherits bool                // flat is decoded instead of the file as it is written
	supplied map[*yaml.Node]bool // the values that come from the preset or from storage.size
}

// maxAliased is how many extra values a file may reach through aliases. It keeps a small file from expanding into a
// huge one.
const maxAliased = 10_000

func newDecoder(file string, size int, lookup func(string) (string, bool)) *decoder {
	return &decoder{
		file: file, lookup: lookup, budget: size + maxAliased,
		nodes: map[string]*yaml.Node{}, bad: map[string]bool{}, reported: map[Problem]bool{}, supplied: map[*yaml.Node]bool{},
	}
}

// resolveAlias returns the node that the alias n refers to, or n itself if it is not an alias. It counts the node
// against the decoder's budget, and stops decoding when the budget runs out.
func (d *decoder) resolveAlias(n *yaml.Node, at string) *yaml.Node {
	if d.budget--; d.budget == 0 {
		d.problemAt(n, at, "aliases expand to more than %d values: use fewer aliases", maxAliased)
		d.stopped = true
	}
	return cmp.Or(n.Alias, n)
}

const emptyVariableWarning = "the variable is empty, so the default applies. To choose your own fallback, write ${VAR:-VALUE}"

// read decodes the node n of the setting f, and stores the result in into. at is the setting's path in error messages.
// Every value passes through read, so it is the one place that handles aliases, tags, variables and empty values.
func (d *decoder) read(n *yaml.Node, at string, f field, into reflect.Value) {
	if n = d.resolveAlias(n, at); d.stopped {
		return
	}
	d.nodes[at] = n
	if f.hasKind("config.Secret") && d.skipsSecret(at) {
		return
	}
	v, err := value{Node: *n}, error(nil)
	if d.lookup != nil {
		v.Value, err = expand(n.Value, d.lookup)
		v.expanded = v.Value != n.Value
		v.secret = f.mayHoldSecret(v)
		d.checkInlineSecret(n.Value, v.Value, at, f)
		d.warnOfSpelling(n.Value, v.Value, at, f)
		v.Value = d.resolvePath(v.Value, at, f)
	}
	section := f.kind == nil || into.Kind() == reflect.Slice && f.key != "url" || into.Kind() == reflect.Map
	switch {
	case v.secret && !d.isValid(at):
	case f.hasKind("config.Secret") && (err != nil && !wholeVariable.MatchString(n.Value) || !slices.Contains(coreTags, n.Tag)):
		// The usual messages would quote a part of the secret.
		d.problem(at, "the secret cannot be read as plain text: put it into a variable, and write env:NAME")
	case n.Style&yaml.TaggedStyle != 0 && !slices.Contains(coreTags, n.Tag):
		d.problem(at, "the tag %s has no meaning here: remove it", n.Tag)
	case err != nil:
		d.problem(at, "%v", err)
	case v.describe() != "an empty value" || v.expanded && v.Value != "":
		d.set(v, at, f, into)
	case section && !strings.HasSuffix(at, "]"): // a section may be empty, but a list item may not
		d.warn(v.expanded, at, emptyVariableWarning)
		delete(d.nodes, at) // treat the key as absent
	case v.expanded:
		d.problem(at, "the variable is empty: write ${VAR:-default}, or put the variable in quotes to get an empty string")
	case missingSpace.MatchString(at):
		d.problem(at, "this setting has no value: write a space after the colon")
	default:
		d.problem(at, "this setting has no value: write a value, or remove the line")
	}
}

// set parses the expanded value v according to the type of the setting f, and stores the result in into. It records any
// problem under the path at.
func (d *decoder) set(v value, at string, f field, into reflect.Value) {
	isScalar := v.Kind == yaml.ScalarNode
	switch {
	case isScalar && d.readShortForm(v, at, f, into):
	case into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		d.set(v, at, f, into.Elem())

	// These settings can be written in two ways.
	case f.key == "priority_levels" && v.Kind == yaml.SequenceNode:
		f.key, f.kind = "", kinds["level name"]
		d.readList(v, at, f, reflect.ValueOf(&d.queue.LevelNames).Elem())
		d.queue.Levels = max(len(d.queue.LevelNames), 1)
	case f.key == "app_cancel" && isScalar && strings.EqualFold(v.Value, "single"):
		if d.queue != nil { // if nil, a problem was already reported for the queue
			d.queue.AppCancelSingle = true
		}
	case f.key == "url" && isScalar && into.Kind() == reflect.Slice:
		for one := range strings.SplitSeq(v.Value, ",") {
			v.Value = strings.TrimSpace(one)
			into.Set(reflect.Append(into, reflect.ValueOf(v.Value)))
			_, err := f.parseValue(v, nil)
			d.check(err != nil, at, "%v", err)
		}

	case into.Kind() == reflect.Slice:
		d.readList(v, at, f, into)
	case (f.kind == nil || into.Kind() == reflect.Map) && v.Kind != yaml.MappingNode:
		wanted := "a mapping"
		if f.key == "fair_share" && isScalar {
			wanted = "true, false or a mapping such as {weights: {acme: 3}}"
		} else if example := sectionExamples[f.key]; example != "" && isScalar {
			wanted += " such as " + example
		}
		hint := ""
		if key, _, ok := strings.Cut(v.Value, ":"); ok && f.child(key).key != "" {
			hint = typingHint(v.Value)
		}
		d.problem(at, "expected %s, not %s%s", wanted, v.describe(), hint)
	case into.Kind() == reflect.Map:
		d.readMap(v, at, f, into)
	case f.kind == nil:
		d.readStruct(v, at, f, into)
	default:
		x, err := f.parseValue(v, d.queue)
		if err != nil {
			d.problem(at, "%v", err)
		}
		if x != nil {
			into.Set(reflect.ValueOf(x).Convert(into.Type()))
		}
	}
}

// readList decodes a YAML sequence into a slice, and checks the number of items.
func (d *decoder) readList(v value, at string, f field, into reflect.Value) {
	least, most, of := f.itemBounds()
	switch n := len(v.Content); {
	case v.Kind != yaml.SequenceNode:
		d.problem(at, "expected a list of %s, not %s", of, v.describe())
	case n < least:
		d.problem(at, "the list has no items: expected %d or more %s", least, of)
	case n > most:
		d.problem(at, "the list has %d items, but the limit is %d", n, most)
	case n > 0:
		into.Set(reflect.MakeSlice(into.Type(), n, n))
		for i, item := range v.Content {
			d.read(item, index(at, i), f, into.Index(i))
		}
	}
}

// readMap decodes a YAML mapping with user-defined keys, such as tenant names, into a Go map.
func (d *decoder) readMap(v value, at string, f field, into reflect.Value) {
	written := map[string]pair{}
	pairs := d.pairs(&v.Node, at, written, 0)
	if _, most, _ := f.itemBounds(); len(pairs) > most {
		d.problem(at, "the mapping has %d entries, but the limit is %d", len(pairs), most)
	} else if len(pairs) > 0 {
		into.Set(reflect.MakeMap(into.Type()))
		for _, p := range pairs {
			name := d.keyName(p.key, at, written)
			here, item := join(at, name), reflect.New(into.Type().Elem()).Elem()
			if err := kinds[f.Tag.Get("keys")].checkText(name); err != nil {
				d.problemAt(p.key, here, "%v", err)
			}
			d.read(p.value, here, f, item)
			into.SetMapIndex(reflect.ValueOf(name), item)
		}
	}
}

// readStruct decodes a YAML mapping into a settings struct. It applies defaults, and reports unknown and missing keys.
// Fields are decoded in struct order, not in file order, so a later field can depend on an earlier one.
func (d *decoder) readStruct(v value, at string, f field, into reflect.Value) {
	given := map[string]pair{}
	for _, p := range d.pairs(&v.Node, at, given, 0) {
		if at == "" && strings.HasPrefix(p.key.Value, "x-") {
			continue // x- keys hold anchors, as in Compose files
		}
		if f.key == "outbox" && strings.ContainsAny(p.key.Value, "/@=") { // the usual message would quote the URL
			d.problemAt(p.key, at, "a URL stands in place of a key: write `url: env:DATABASE_URL`, with a space after the first colon")
		} else if f.child(p.key.Value).key == "" && d.lookup != nil && !d.stopped { // skip the costly suggestion after a stop
			d.problemAt(p.key, join(at, p.key.Value), "unknown key%s", cmp.Or(typingHint(p.key.Value), suggestKey(f, p.key.Value)))
		}
	}
	if q, ok := into.Addr().Interface().(*Queue); ok {
		d.queue = q
		if p, ok := given[storedCancelSingle]; ok && d.lookup == nil {
			q.AppCancelSingle = p.value.Value == "true"
		}
	}
	for _, f := range f.fields {
		here, part := join(at, f.key), f.valueIn(into)
		for _, n := range f.defaultNode.Content {
			newDecoder("", 0, nil).set(value{Node: *n}, "", f, part)
		}
		if p, ok := given[f.key]; ok && !d.isIgnoredInDev(f) && (!f.isLoadOnly() || d.lookup != nil) {
			d.read(p.value, here, f, part)
		}
		want := f.Tag.Get("required")
		d.check(want != "" && (!d.dev || here != "nats") && !d.isSet(here), here, "this setting is missing: write %s", strings.ReplaceAll(want, "'", "`"))
		if f.key == "priority_levels" && (!d.isValid(here) || at == "defaults") {
			d.queue = nil // the queue's levels are unknown
		}
	}
}
