package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// PubAck is JetStream's answer to a publish.
type PubAck struct {
	Error     *APIError `json:"error"`
	Sequence  uint64    `json:"seq"`
	Duplicate bool      `json:"duplicate"`
	Count     int       `json:"count"` // of the messages of a group
	// Repeated is true if an earlier try went unanswered, so that a duplicate may be one of the message itself.
	Repeated bool `json:"-"`
}

// ParseAck reads JetStream's answer to a write. What cannot be read leaves the outcome unknown.
func ParseAck(answer *nats.Msg) (PubAck, error) {
	if seq, ok := parseSimpleAck(answer.Data); ok {
		return PubAck{Sequence: seq}, nil
	}
	var ack PubAck
	if err := json.Unmarshal(answer.Data, &ack); err != nil {
		return ack, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	if ack.Error != nil {
		return ack, translateRefusal(ack)
	}
	return ack, nil
}

// parseSimpleAck reads the usual answer, {"stream":"…","seq":17}. An error comes before the stream, and all else behind the sequence.
func parseSimpleAck(data []byte) (seq uint64, ok bool) {
	head, tail, _ := bytes.Cut(data, []byte(`","seq":`))
	digits, closed := bytes.CutSuffix(tail, []byte("}"))
	if !closed || !bytes.HasPrefix(head, []byte(`{"stream":"`)) {
		return 0, false
	}
	seq, err := strconv.ParseUint(string(digits), 10, 64)
	return seq, err == nil && seq > 0
}

// translateRefusal translates JetStream's reason for not storing a message. All limits share one code; only the words differ.
func translateRefusal(a PubAck) error {
	e := a.Error
	switch {
	case e.ErrCode == 10077 && strings.Contains(e.Description, "messages per subject"):
		return &FullError{Reason: FullKey}
	case e.ErrCode == 10077 && strings.Contains(e.Description, "maximum messages"):
		return &FullError{Reason: FullMessages}
	case e.ErrCode == 10077 && strings.Contains(e.Description, "maximum bytes"):
		return &FullError{Reason: FullBytes}
	case e.ErrCode == 10071, e.ErrCode == 10164:
		return ErrConflict
	case e.ErrCode == 10054:
		return fmt.Errorf("%w: %s", ErrTooLarge, e.Description)
	}
	return &RefusedError{Code: e.ErrCode, Description: e.Description}
}

// ExpectLast makes JetStream refuse a write, with [ErrConflict], unless the last one on its subject has this sequence; 0 is none.
func ExpectLast(revision uint64) nats.Header {
	return nats.Header{"Nats-Expected-Last-Subject-Sequence": {strconv.FormatUint(revision, 10)}}
}
