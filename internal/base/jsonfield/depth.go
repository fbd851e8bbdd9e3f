package jsonfield

import (
	"bytes"
	"fmt"
)

// MaxDepth is how deeply arrays and objects may be nested. It is also the limit of encoding/json.
const MaxDepth = 10_000

// ErrTooDeep means that a JSON text is nested deeper than MaxDepth, and was therefore not searched.
var ErrTooDeep = fmt.Errorf("the JSON is nested deeper than %d levels", MaxDepth)

// Deeper reports whether a text begins with an array or object that is nested more than limit levels deep. It does not validate the
// text, and needs constant memory.
func Deeper(text []byte, limit int) bool {
	if len(text) <= limit {
		return false
	}
	text = bytes.TrimSpace(text)
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
		if depth <= 0 || depth > limit {
			break
		}
	}
	return depth > limit
}
