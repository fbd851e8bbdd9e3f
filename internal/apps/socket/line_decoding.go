package socket

import (
	"bytes"
	v1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// lineOptions gives a line the same meaning as in decodeStrict, even with duplicate names, names in another case, or lone
// surrogates. The old way of reporting errors is left out, because it takes an extra pass over the text.
var lineOptions = json.JoinOptions(v1.DefaultOptionsV1(), v1.ReportErrorsWithLegacySemantics(false), json.RejectUnknownMembers(true))

// decodeLine parses a batch line into its fields. text must be valid UTF-8. The field Data may share memory with text.
func decodeLine(text []byte) (lineFields, error) {
	var line struct {
		lineFields
		// The memory budget counts a line once, so its payload must not be copied.
		Payload valueRange `json:"data"`
	}
	if json.Unmarshal(text, &line, lineOptions) == nil {
		if p := line.Payload; p.end > 0 {
			line.Data = text[p.start:p.end]
		}
		return line.lineFields, nil
	}
	var m lineFields
	err := decodeStrict(text, &m) // it words the error for the client
	return m, err
}

// valueRange is the position of a JSON value in the decoder's input, in bytes.
type valueRange struct{ start, end int64 }

// UnmarshalJSONFrom implements [json.UnmarshalerFrom].
func (r *valueRange) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	value, err := d.ReadValue()
	r.start, r.end = d.InputOffset()-int64(len(value)), d.InputOffset()
	return err
}

// plainString returns the content of raw if it is a JSON string without escapes, and false otherwise. raw must be valid
// JSON or empty.
func plainString(raw v1.RawMessage) ([]byte, bool) {
	if len(raw) == 0 || raw[0] != '"' || bytes.IndexByte(raw, '\\') >= 0 {
		return nil, false
	}
	return raw[1 : len(raw)-1], true
}
