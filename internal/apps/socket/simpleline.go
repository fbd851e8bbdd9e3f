package socket

import (
	"bytes"
	"encoding/json"

	"github.com/tidwall/gjson"
)

// maxSimpleDepth limits the nesting of the lines that readSimple accepts. gjson validates recursively, and must not accept
// a line that nests deeper than encoding/json allows.
const maxSimpleDepth = 8 << 10

// readSimple is a fast path that parses a short batch line with only common fields. It costs half as much as package
// fastjson, and a fifth of encoding/json. The parsed fields share memory with the input. For every other line it returns false, and leaves it to
// encoding/json to decide whether the line is valid.
func (m *lineFields) readSimple(text []byte) bool {
	if len(text) == 0 || mayNestDeeply(text) || text[0] != '{' || !gjson.ValidBytes(text) {
		return false
	}
	plain := true
	gjson.ParseBytes(text).ForEach(func(name, value gjson.Result) bool {
		member := m.simpleField(name.Str)
		if plain = member != nil; plain {
			*member = text[value.Index : value.Index+len(value.Raw)]
		}
		return plain
	})
	return plain
}

// mayNestDeeply reports whether a line has enough bytes and brackets to be valid JSON that exceeds maxSimpleDepth.
func mayNestDeeply(text []byte) bool {
	return len(text) > 2*maxSimpleDepth && bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > maxSimpleDepth
}

func (m *lineFields) simpleField(name string) *json.RawMessage {
	switch name {
	case "data":
		return &m.Data
	case "priority":
		return &m.Priority
	case "key":
		return &m.Key
	case "id":
		return &m.ID
	case "dedup":
		return &m.Dedup
	case "kind":
		return &m.Kind
	case "lock":
		return &m.Lock
	case "lock_limit":
		return &m.LockLimit
	case "plan":
		return &m.Plan
	case "weight":
		return &m.Weight
	case "cost":
		return &m.Cost
	case "delay":
		return &m.Delay
	case "ttl":
		return &m.TTL
	}
	return nil
}

// decodeLine parses a batch line into its fields, using the fast path if possible. text must be valid UTF-8.
func decodeLine(text []byte) (lineFields, error) {
	var plain lineFields
	if plain.readSimple(text) {
		return plain, nil
	}
	var m lineFields
	err := decodeStrict(text, &m)
	return m, err
}

// plainString returns the content of raw if it is a JSON string without escapes, and false otherwise. raw must be valid
// JSON or empty.
func plainString(raw json.RawMessage) ([]byte, bool) {
	if len(raw) == 0 || raw[0] != '"' || bytes.IndexByte(raw, '\\') >= 0 {
		return nil, false
	}
	return raw[1 : len(raw)-1], true
}
