package group

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/config"
)

// definitionRecord is the record of a queue's definition in force.
type definitionRecord struct {
	Revision   int64           `json:"revision"`
	Hash       string          `json:"hash"`
	Definition json.RawMessage `json:"definition,omitempty"`
	Parts      *parts          `json:"parts,omitempty"` // instead of a definition that is too large
	SetBy      string          `json:"set_by"`
}

// definition is the definition in force as this version of Fairlead understands it.
type definition struct {
	record uint64 // the record's revision, for compare-and-set
	stamp  stamp  // as its author wrote it
	setBy  string
	parts  *parts       // nil if the record has it all
	queue  config.Queue // usable only without a problem
	// hash is that of queue by this version. It differs from the author's when the author's version knows other
	// settings; two files that say the same must not look different for that.
	hash    string
	problem string // why this version cannot use it, or ""

	comparedWith stamp // see differencesFrom
	differences  string
}

func encodeDefinition(q config.Queue, agent string) []byte {
	d, _ := json.Marshal(q) // a Queue always has a JSON form
	record, _ := json.Marshal(definitionRecord{Revision: q.Revision, Hash: q.Hash(), Definition: d, SetBy: agent})
	return record
}

// decodeDefinition never fails: a record that says nothing is a definition with a problem, which no live agent carries.
func decodeDefinition(queue string, value []byte, revision uint64) *definition {
	d := &definition{record: revision, setBy: "an unknown agent"}
	var r definitionRecord
	if err := json.Unmarshal(value, &r); err != nil {
		d.problem = "the stored definition is not readable"
		return d
	}
	d.stamp, d.setBy = stamp{r.Revision, r.Hash}, cmp.Or(r.SetBy, d.setBy)
	if r.Parts != nil {
		d.parts, d.problem = r.Parts, partsMissing
		return d
	}
	if len(r.Definition) == 0 {
		d.problem = "the queue's entry in the coordination bucket has no definition"
		return d
	}
	if err := json.Unmarshal(r.Definition, &d.queue); err != nil {
		d.problem = err.Error()
		return d
	}
	unknown := unknownSettings(r.Definition, d.queue)
	switch {
	case len(unknown) > 0:
		d.problem = "unknown settings: " + abbreviateList(unknown)
	case d.queue.Name != queue:
		d.problem = fmt.Sprintf("the stored definition is for a queue named %q", d.queue.Name)
	case d.queue.Revision != r.Revision:
		d.problem = "the stored definition has two different revisions"
	default:
		d.hash = d.queue.Hash()
	}
	return d
}

// matches reports whether a file's definition is this one.
func (d *definition) matches(own stamp) bool {
	return d.problem == "" && (d.hash == own.Hash || d.stamp.Hash == own.Hash)
}

// carriedBy reports whether a heartbeat says that its agent's file has this definition.
func (d *definition) carriedBy(s stamp) bool {
	return s.Hash != "" && (s.Hash == d.stamp.Hash || s.Hash == d.hash)
}

// unknownSettings lists the settings of a stored definition that this version does not know.
func unknownSettings(stored json.RawMessage, q config.Queue) (unknown []string) {
	known := settingsOf(q)
	for path, value := range flattenSettings(stored) { // sorted below
		if _, ok := known[path]; !ok && !slices.Contains([]string{"null", "[]", "{}"}, value) { // what says nothing is not worth refusing
			unknown = append(unknown, path)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// differences lists the settings in which two definitions differ, by their paths in the file. The revision counts only
// when nothing else differs.
func differences(a, b config.Queue) (paths []string) {
	left, right := settingsOf(a), settingsOf(b)
	for path, value := range left { // sorted below
		if other, ok := right[path]; !ok || other != value {
			paths = append(paths, path)
		}
	}
	for path := range right { // sorted below
		if _, ok := left[path]; !ok {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	if len(paths) > 1 {
		paths = slices.DeleteFunc(paths, func(path string) bool { return path == "revision" })
	}
	return paths
}

func settingsOf(q config.Queue) map[string]string {
	b, _ := json.Marshal(q) // a Queue always has a JSON form
	return flattenSettings(b)
}

// flattenSettings returns the values of a JSON object by their paths: objects are followed, everything else is a value.
func flattenSettings(object json.RawMessage) map[string]string {
	out := map[string]string{}
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil {
		return out
	}
	for name, value := range fields { // each by itself
		inner := flattenSettings(value)
		for path, v := range inner {
			out[name+"."+path] = v
		}
		if len(inner) == 0 {
			out[name] = string(value)
		}
	}
	return out
}

// abbreviateList names a few things and counts the rest.
func abbreviateList(names []string) string {
	const most = 6
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
