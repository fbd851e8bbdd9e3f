package group

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/config"
)

// definitionRecord is the JSON form of a queue's definition in the coordination bucket. All agents use the definition
// that is stored there.
type definitionRecord struct {
	Revision   int64           `json:"revision"`
	Hash       string          `json:"hash"`
	Definition json.RawMessage `json:"definition,omitempty"`
	Parts      *parts          `json:"parts,omitempty"` // set instead of Definition if that is too large
	SetBy      string          `json:"set_by"`
	// OneReplica is true if the file sets storage.replicas to 1. Release 1.3.0 stores a 1 for an absent setting too.
	OneReplica bool `json:"one_replica,omitempty"`
}

// definition is the definition of a queue that all agents currently share, as decoded from the coordination bucket by
// this version of Fairlead.
type definition struct {
	record uint64 // the record's revision, for compare-and-set
	stamp  stamp  // as written by the agent that stored the record
	setBy  string
	parts  *parts       // nil if the record holds the whole definition
	queue  config.Queue // valid only if problem is empty
	// hash is the hash of queue as this version computes it. It differs from the stored hash if the writer's version
	// knows other settings. It is kept so that two identical files do not look different for that reason.
	hash    string
	problem string // why this version cannot use it, or ""

	comparedWith stamp // the cache key of differences; see differencesFrom
	differences  string
}

func encodeDefinition(q config.Queue, agent string) []byte {
	d, _ := json.Marshal(q) // a Queue always has a JSON form
	record, _ := json.Marshal(definitionRecord{Revision: q.Revision, Hash: q.Hash(), Definition: d, SetBy: agent, OneReplica: q.Storage.Replicas == 1})
	return record
}

// decodeDefinition parses a queue's definition from its record in the coordination bucket, and never fails. If the
// record is unusable, the result's problem field says why. An unreadable record does not stay for long: it matches no
// live agent's configuration, so an agent replaces it.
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
	if d.queue.Storage.Replicas == 1 && !r.OneReplica {
		d.queue.Storage.Replicas = 0
	}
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

// matches reports whether d is usable and equals a definition from this agent's configuration file, which is given by
// its revision and hash.
func (d *definition) matches(own stamp) bool {
	return d.problem == "" && (d.hash == own.Hash || d.stamp.Hash == own.Hash)
}

// carriedBy reports whether an agent has this definition in its configuration file. The argument is the revision and
// hash that the agent's heartbeat lists for the queue.
func (d *definition) carriedBy(s stamp) bool {
	return s.Hash != "" && (s.Hash == d.stamp.Hash || s.Hash == d.hash)
}

// unknownSettings lists the settings of a stored definition that this version does not know.
func unknownSettings(stored json.RawMessage, q config.Queue) (unknown []string) {
	known := settingsOf(q)
	for path, value := range flattenSettings(stored) { // sorted below
		if _, ok := known[path]; !ok && !slices.Contains([]string{"null", "[]", "{}"}, value) { // an empty unknown setting is harmless
			unknown = append(unknown, path)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// differences returns the sorted paths of the settings in which two definitions differ. It includes the revision only
// if nothing else differs.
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

// flattenSettings flattens a JSON object into a map from dotted paths, such as "limits.max_bytes", to JSON values. It
// descends only into nested objects, so an array counts as one value.
func flattenSettings(object json.RawMessage) map[string]string {
	out := map[string]string{}
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil {
		return out
	}
	for name, value := range fields { // order does not matter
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

// abbreviateList joins the first six names with commas, and appends the number of remaining names.
func abbreviateList(names []string) string {
	const most = 6
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
