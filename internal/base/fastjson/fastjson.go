// Package fastjson decodes JSON like encoding/json, but in one pass. It is for the hundreds of megabytes that a new leader
// may have to read. It stops at the first error, and words its errors differently.
package fastjson

import (
	v1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
)

// The old way of reporting errors is left out, because it takes an extra pass over the text.
var options = json.JoinOptions(v1.DefaultOptionsV1(), v1.ReportErrorsWithLegacySemantics(false))

// Unmarshal decodes data into v.
func Unmarshal(data []byte, v any) error { return json.Unmarshal(data, v, options) }

// NewDecoder returns a decoder for a stream of JSON.
func NewDecoder(r io.Reader) *jsontext.Decoder { return jsontext.NewDecoder(r, options) }

// Decode decodes the decoder's next value into v.
func Decode(d *jsontext.Decoder, v any) error { return json.UnmarshalDecode(d, v) }
