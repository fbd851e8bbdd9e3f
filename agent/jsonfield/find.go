package jsonfield

import (
	"bytes"
	"errors"

	"github.com/tidwall/gjson"

	"github.com/fairlead/fairlead/internal/parse"
)

// ErrTooLong says that the field's value has more bytes than were allowed.
var ErrTooLong = errors.New("the value is too long")

// Find returns the string, number or boolean at a path, as text: a string without its quotes and escapes, a number as it is
// written. It is "" when there is no such field, or when that is null, an object, an array or the empty string, and when
// the text is no JSON object. The error is ErrTooLong for a value of more than most bytes, and ErrTooDeep.
func Find(text []byte, path string, maxBytes int) (string, error) {
	if Deeper(text, MaxDepth) { // first, because validation recurses
		return "", ErrTooDeep
	}
	text = bytes.TrimPrefix(text, []byte(parse.ByteOrderMark))
	if !gjson.ValidBytes(text) {
		if text = withoutNonFinite(text); !gjson.ValidBytes(text) {
			return "", nil
		}
	}
	root := gjson.ParseBytes(text)
	value := findByNames(root, path)
	if !value.Exists() { // literal names come first: one may well begin with $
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
