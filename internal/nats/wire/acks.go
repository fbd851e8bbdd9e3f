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
	Count     int       `json:"count"` // the number of messages in an atomic batch
	// Repeated is true for a duplicate that follows an unanswered try. That try may have stored this very message.
	Repeated bool `json:"-"`
}

// ParseAck parses JetStream's reply to a write, and translates a refusal into this package's errors. If the reply
// cannot be parsed, the error wraps [ErrOutcomeUnknown].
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

// parseSimpleAck is a fast path for parsing JetStream's usual reply to a write, {"stream":"…","seq":17}. It returns
// false for any other reply. Checking both ends of the text is enough to tell, because the server puts an error before
// "stream" and all other fields after "seq".
func parseSimpleAck(data []byte) (seq uint64, ok bool) {
	head, tail, _ := bytes.Cut(data, []byte(`","seq":`))
	digits, closed := bytes.CutSuffix(tail, []byte("}"))
	if !closed || !bytes.HasPrefix(head, []byte(`{"stream":"`)) {
		return 0, false
	}
	seq, err := strconv.ParseUint(string(digits), 10, 64)
	return seq, err == nil && seq > 0
}

// translateRefusal converts the error in an ack into one of this package's errors. All stream limits share one error
// code, so it tells them apart by their description.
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

// ExpectLast returns a header that makes a write conditional. JetStream refuses the write with [ErrConflict] unless the
// last message on its subject has the given sequence. Pass 0 to require that the subject has no message.
func ExpectLast(revision uint64) nats.Header {
	return nats.Header{"Nats-Expected-Last-Subject-Sequence": {strconv.FormatUint(revision, 10)}}
}
