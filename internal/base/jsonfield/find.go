package jsonfield

import (
	"bytes"
	"errors"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// ErrTooLong means that the field's value is longer than the limit that was passed to [Find].
var ErrTooLong = errors.New("the value is too long")

// Find returns the string, number or boolean at path in the JSON text. A string is returned unquoted, and a number
// exactly as it is written. The result is "" if the text is not valid JSON, or if the field is missing, null, an object
// or an array.
//
// Find returns [ErrTooLong] if the value is longer than maxBytes, and [ErrTooDeep] if the text is nested too deeply.
func Find(text []byte, path string, maxBytes int) (string, error) {
	text = bytes.TrimPrefix(text, []byte(parse.ByteOrderMark))
	if Deeper(text, MaxDepth) { // check this first, because validation is recursive
		return "", ErrTooDeep
	}
	if !gjson.ValidBytes(text) {
		if text = withoutNonFinite(text); !gjson.ValidBytes(text) {
			return "", nil
		}
	}
	root := gjson.ParseBytes(text)
	value := findByNames(root, path)
	if !value.Exists() { // literal names take precedence, since a name may begin with $
		value = findByPath(root, path)
	}
	if value.Type == gjson.Null || value.Type == gjson.JSON {
		return "", nil
	}
	found := value.String()
	if value.Type == gjson.Number {
		found = value.Raw
	}
	if len(found) > maxBytes {
		return "", ErrTooLong
	}
	return found, nil
}
