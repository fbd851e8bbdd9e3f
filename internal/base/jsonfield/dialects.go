package jsonfield

import (
	"bytes"
	"strings"

	"github.com/tidwall/gjson"
)

// findByNames follows a path of dot-separated field names through nested JSON objects. It returns the zero Result if
// the path does not exist.
func findByNames(value gjson.Result, path string) gjson.Result {
	for name := range strings.SplitSeq(path, ".") {
		if !value.IsObject() {
			return gjson.Result{}
		}
		value = value.Get(gjson.Escape(name))
	}
	return value
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// findByPath follows a path in JSONPath, jq or JSON Pointer syntax, such as $.a[0]['b'], .a[0].b, a.0.b or /a/0/b. It
// returns the zero Result if the path does not exist.
func findByPath(value gjson.Result, path string) gjson.Result {
	var steps []string
	if pointer, ok := strings.CutPrefix(path, "/"); ok {
		for step := range strings.SplitSeq(pointer, "/") {
			steps = append(steps, pointerEscapes.Replace(step))
		}
	} else {
		steps = splitPath(path)
	}
	if len(steps) == 0 {
		return gjson.Result{}
	}
	for _, step := range steps {
		if value.Type != gjson.JSON {
			return gjson.Result{}
		}
		value = value.Get(gjson.Escape(step))
	}
	return value
}

// splitPath splits a JSONPath or jq path into its steps, at the dots and brackets that are outside quotes. It drops a
// leading $.
func splitPath(path string) (steps []string) {
	if strings.HasPrefix(path, "$.") || strings.HasPrefix(path, "$[") {
		path = path[1:]
	}
	for {
		if path = strings.TrimLeft(path, ".[]"); path == "" {
			return steps
		}
		ends := ".[]"
		if path[0] == '"' || path[0] == '\'' {
			ends, path = path[:1], path[1:]
		}
		end := strings.IndexAny(path, ends)
		if end < 0 {
			return append(steps, path)
		}
		steps, path = append(steps, path[:end]), path[end+1:]
	}
}

var nonFinite = [][]byte{[]byte("NaN"), []byte("Infinity"), []byte("-Infinity")}

// withoutNonFinite returns a copy of text in which NaN and Infinity, which Python writes into JSON, are replaced by
// empty strings and padding. It returns nil if text has no such values.
func withoutNonFinite(text []byte) (out []byte) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case !quoted && (c == 'N' || c == 'I' || c == '-'):
			for _, word := range nonFinite {
				if !bytes.HasPrefix(text[i:], word) {
					continue
				}
				if out == nil {
					out = bytes.Clone(text)
				}
				i += copy(out[i:i+len(word)], `""       `) - 1
				break
			}
		}
	}
	return out
}
