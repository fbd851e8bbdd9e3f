package attributes

import (
	"encoding/json"
	"iter"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// attribute describes one field of [api.Attributes]. Its functions take the struct by value, because a pointer would
// move every caller's job to the heap.
type attribute struct {
	name   string // the field's name in JSON
	header string // in canonical form, beginning with Fairlead-
	// format returns the field as text, or "" if it is not set. The text is the same in the header and in JSON.
	format func(api.Attributes) string
	// parse returns a with the field set from text. Its error tells the publisher what is wrong with the text.
	parse func(a api.Attributes, text string) (api.Attributes, error)
}

// table has one row for each field of [api.Attributes].
var table = []attribute{}

// Headers returns the header names of all attributes.
func Headers() []string {
	var names []string
	for _, row := range table {
		names = append(names, row.header)
	}
	return names
}

// HeaderOf returns the header name of the attribute with the given JSON name, or "" if there is no such attribute.
func HeaderOf(name string) string {
	for _, row := range table {
		if row.name == name {
			return row.header
		}
	}
	return ""
}

// All yields the header name and the value of each attribute that is set in a.
func All(a api.Attributes) iter.Seq2[string, string] {
	return func(yield func(header, value string) bool) {
		for _, row := range table {
			if value := row.format(a); value != "" && !yield(row.header, value) {
				return
			}
		}
	}
}

// Write adds a header to h for each attribute that is set in a.
func Write(h map[string][]string, a api.Attributes) {
	for header, value := range All(a) {
		h[header] = []string{value}
	}
}

// Set parses the value of a header into its field of a. It ignores the case of the header's name. known is false if no
// attribute has that header. Set leaves a unchanged if the value is invalid.
func Set(a *api.Attributes, header, value string) (known bool, err error) {
	for _, row := range table {
		if strings.EqualFold(row.header, header) {
			parsed, err := row.parse(*a, strings.Clone(value)) // the value may be part of a large buffer
			if err == nil {
				*a = parsed
			}
			return true, err
		}
	}
	return false, nil
}

// AppendJSON appends the attributes that are set in a to an unfinished JSON object in b. Each one is preceded by a
// comma.
func AppendJSON(b []byte, a api.Attributes) []byte {
	if a == (api.Attributes{}) {
		return b
	}
	object, _ := json.Marshal(a) // cannot fail: numbers and strings
	return append(append(b, ','), object[1:len(object)-1]...)
}

// Size returns the number of bytes that a adds to a JSON object.
func Size(a api.Attributes) int { return len(AppendJSON(nil, a)) }
