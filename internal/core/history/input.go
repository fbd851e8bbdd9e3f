package history

import (
	"encoding/base64"
	"maps"
	"slices"
)

// Input is the payload and the headers of a done job, as its message had them. An entry stores it in the field kept_input,
// apart from the fields of [api.Job], which anybody who can look the job up may see.
type Input struct {
	Header map[string][]string `json:"header,omitempty"`
	Data   []byte              `json:"data,omitempty"` // compressed if the headers say so
	// Omitted says why Header and Data are empty. It is "" if the input is kept.
	Omitted Omission `json:"omitted,omitempty"`
	Bytes   int      `json:"bytes,omitempty"` // with TooLarge, the size of the payload before compression
	// RerunOf marks a job that is the copy of a done job. It is stored only beside Omitted, because Header has it otherwise.
	RerunOf string `json:"rerun_of,omitempty"`
}

// Omit returns an input that says why it lacks its headers and payload, and still has the mark of a copy. in may be nil.
func (in *Input) Omit(why Omission) *Input {
	omitted := &Input{Omitted: why}
	if in != nil {
		omitted.RerunOf = in.RerunOf
	}
	return omitted
}

// Omission is a reason for which the history lacks a job's input.
type Omission string

// The values of Omission are stored.
const (
	TooLarge    Omission = "too_large"    // the payload exceeds history.max_payload
	NoRoom      Omission = "no_room"      // the entry would not fit into a message
	NoMemory    Omission = "no_memory"    // the leader held too many unwritten payloads
	Unreadable  Omission = "unreadable"   // the leader could not read the job's message
	NotRecorded Omission = "not_recorded" // the job is not done, or its entry was written without the setting
)

// Size estimates the bytes that the input adds to an entry. It is 0 for nil.
func (in *Input) Size() int {
	const perHeader = 8
	if in == nil {
		return 0
	}
	size := base64.StdEncoding.EncodedLen(len(in.Data)) + len(in.RerunOf)
	for name, values := range in.Header { // order does not matter for a sum
		for _, value := range values {
			size += perHeader + len(name) + len(value)
		}
	}
	return size
}

// appendInput appends the field kept_input, unless in is nil. Of a repeated header it keeps the first value, which is the one
// that a worker gets.
func appendInput(b []byte, in *Input) []byte {
	if in == nil {
		return b
	}
	b = append(b, `,"kept_input":{"header":{`...)
	for _, name := range slices.Sorted(maps.Keys(in.Header)) {
		if values := in.Header[name]; len(values) > 0 {
			b = append(appendQuoted(b, name), ":["...)
			b = append(appendQuoted(b, values[0]), "],"...)
		}
	}
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	b = append(base64.StdEncoding.AppendEncode(append(b, `},"data":"`...), in.Data), '"')
	b = appendText(b, `,"omitted":`, string(in.Omitted))
	if in.Omitted != "" {
		b = appendText(b, `,"rerun_of":`, in.RerunOf)
	}
	return append(appendNumber(b, `,"bytes":`, in.Bytes), '}')
}
