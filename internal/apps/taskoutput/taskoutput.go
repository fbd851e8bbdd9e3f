// Package taskoutput keeps the arguments of a Django task out of the lookups that may not show payloads.
//
// The history keeps no payloads by default, so a Django worker repeats a task's call in its output, from which
// get_result reads the arguments. They are filtered when a job is read, which also covers the outputs that older
// workers have stored.
package taskoutput

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/tidwall/gjson"
)

// pythonJSON is the only member of an output that has NaN or an infinity. Its value is the real output, as text in
// Python's dialect of JSON.
const pythonJSON = "python_json"

// callMembers lists the members that every Django task's output has, with the first character of each value.
var callMembers = map[string]byte{"task": '"', "args": '[', "kwargs": '{', "queue": '"', "enqueued_at": '"'}

// asNumbers turns Python's dialect into JSON in which every member has the same position.
var asNumbers = strings.NewReplacer("NaN", "111", "Infinity", "11111111")

// WithoutArguments returns the output of a Django task without its members args and kwargs. It returns any other output
// as it is, and never modifies output.
func WithoutArguments(output json.RawMessage) json.RawMessage {
	if !bytes.Contains(output, []byte("kwargs")) {
		return output
	}
	if filtered, ok := filter(string(output)); ok {
		return filtered
	}
	if packed := gjson.GetBytes(output, pythonJSON); packed.Type == gjson.String {
		if filtered, ok := filter(packed.Str); ok {
			repacked, _ := json.Marshal(map[string]string{pythonJSON: string(filtered)}) // text can always be encoded
			return repacked
		}
	}
	return output
}

// filter returns an object without args and kwargs, and whether it is a task's call. The other members keep their text,
// so that no number changes.
func filter(text string) (_ []byte, isCall bool) {
	text = strings.TrimSpace(text)
	object := gjson.Parse(asNumbers.Replace(text))
	if !object.IsObject() || !gjson.Valid(object.Raw) {
		return nil, false
	}
	var kept []string
	found := map[string]bool{}
	for name, value := range object.ForEach {
		if first, ok := callMembers[name.Str]; ok && strings.IndexByte(value.Raw, first) == 0 {
			found[name.Str] = true
		}
		if name.Str != "args" && name.Str != "kwargs" {
			kept = append(kept, text[name.Index:value.Index+len(value.Raw)])
		}
	}
	return []byte("{" + strings.Join(kept, ",") + "}"), len(found) == len(callMembers)
}
