package socket

import (
	"bytes"
	"encoding/json"

	"github.com/tidwall/gjson"
)

// maxSimpleLineBytes bounds the lines that readSimple takes. gjson validates by recursion, and a line this short cannot nest deeper than
// encoding/json allows.
const maxSimpleLineBytes = 16 << 10

// readSimple reads the usual line at a fraction of encoding/json's cost; the members then share the line's memory. It returns false for
// all other lines, so that encoding/json alone decides what is an error.
func (m *lineFields) readSimple(text []byte) bool {
	if len(text) == 0 || len(text) > maxSimpleLineBytes || text[0] != '{' || !gjson.ValidBytes(text) {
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

// decodeLine reads the members of a line that is valid UTF-8.
func decodeLine(text []byte) (lineFields, error) {
	var plain lineFields
	if plain.readSimple(text) {
		return plain, nil
	}
	var m lineFields
	err := decodeStrict(text, &m)
	return m, err
}

// plainString returns the content of a valid JSON value, if that is a string without escapes.
func plainString(raw json.RawMessage) ([]byte, bool) {
	if len(raw) == 0 || raw[0] != '"' || bytes.IndexByte(raw, '\\') >= 0 {
		return nil, false
	}
	return raw[1 : len(raw)-1], true
}
