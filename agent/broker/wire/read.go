package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
)

// Stored is a message as the stream has it, looked at without taking it.
type Stored struct {
	Subject string
	Seq     uint64
	Header  nats.Header
	Data    []byte
	Time    time.Time
}

// Look says which message of a stream is wanted: the first one at or after seq, under filter when there is one, which can
// have wildcards; without a filter exactly the one at seq.
type Look struct {
	Seq    uint64 `json:"seq,omitempty"`
	Filter string `json:"next_by_subj,omitempty"`
	Last   string `json:"last_by_subj,omitempty"` // the last one on this subject, instead
	// Time is instead of Seq: the first one that was stored then, or later.
	Time *time.Time `json:"start_time,omitempty"`
}

const codeNoMessage = 10037 // JetStream's answer when there is no such message, or its store fails

// startsAfter reports whether the look begins behind a message.
func (l Look) startsAfter(seq uint64, stored time.Time) bool {
	if l.Time != nil {
		return l.Time.After(stored)
	}
	return l.Seq > seq
}

// Read looks at one message. It returns nil when there is none, for which it takes no mirror's or lagging replica's word, and no word
// that the stream's counts contradict: see [ErrUnreadable]. It is safe across a leaf node's link; only there may it show a message that
// was deleted a moment ago.
func (w *Wire) Read(ctx context.Context, stream string, l Look) (*Stored, error) {
	for range maxAbsenceChecks {
		if m, err := w.readOnce(ctx, stream, l); m != nil || err != nil {
			return m, err
		}
		if absent, err := w.confirmAbsent(ctx, stream, l); absent || err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("stream %s cannot be read: %w", stream, ErrUnreadable)
}

// readOnce is Read without a second witness: nil may also mean that the server's store has failed.
func (w *Wire) readOnce(ctx context.Context, stream string, l Look) (*Stored, error) {
	at, err := w.locate(ctx, stream)
	switch {
	case err != nil:
		return nil, err
	case at.remote:
		return w.readRemote(ctx, stream, l, at)
	}
	return w.readAtLeader(ctx, stream, l)
}

// ReadAtLeader asks only the stream's leader, and takes its word: nil may also mean that its store has failed.
func (w *Wire) ReadAtLeader(ctx context.Context, stream string, l Look) (*Stored, error) {
	return w.readAtLeader(ctx, stream, l)
}

// readAtLeader asks the stream's leader. It has the time that the largest message may take which the server allows; see [Wait].
func (w *Wire) readAtLeader(ctx context.Context, stream string, l Look) (*Stored, error) {
	var r struct {
		Message *struct {
			Subject string    `json:"subject"`
			Seq     uint64    `json:"seq"`
			Header  []byte    `json:"hdrs"`
			Data    []byte    `json:"data"`
			Time    time.Time `json:"time"`
		} `json:"message"`
	}
	err := w.API(ctx, Wait(w.NC.MaxPayload()), "STREAM.MSG.GET."+stream, l, &r)
	if refused := new(APIError); errors.As(err, &refused) && refused.ErrCode == codeNoMessage {
		return nil, nil
	}
	if err == nil && r.Message == nil {
		err = errors.New("the response from NATS contains no message")
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s cannot be read: %w", stream, err)
	}
	m := &Stored{Subject: r.Message.Subject, Seq: r.Message.Seq, Data: r.Message.Data, Time: r.Message.Time}
	if len(r.Message.Header) > 0 {
		// What does not parse cannot be handed on either; the message itself is worth more than it.
		m.Header, _ = nats.DecodeHeadersMsg(r.Message.Header)
	}
	return m, nil
}

// API sends a request to JetStream's API, waits for the answer no longer than limit, and decodes it into v. A refusal is an [APIError].
func (w *Wire) API(ctx context.Context, timeout time.Duration, endpoint string, body, v any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m := &nats.Msg{Subject: "$JS.API." + endpoint, Data: data}
	answer, err := Permitted(ctx, w, m.Subject, func(ctx context.Context) (*nats.Msg, error) { return w.NC.RequestMsgWithContext(ctx, m) })
	if err != nil {
		return Translate(err)
	}
	var refused struct {
		Error *APIError `json:"error"`
	}
	if err := errors.Join(json.Unmarshal(answer.Data, &refused), json.Unmarshal(answer.Data, v)); err != nil {
		return err
	}
	if refused.Error != nil {
		return refused.Error
	}
	return nil
}

// APIError is a refusal by JetStream's API.
type APIError struct {
	ErrCode     int    `json:"err_code"`
	Description string `json:"description"`
}

const CodeStreamNotFound = 10059

// Error implements error.
func (e *APIError) Error() string { return fmt.Sprintf("%s (%d)", e.Description, e.ErrCode) }

// Unwrap returns [ErrStreamMissing] for a queue without a stream, and [ErrUnavailable] otherwise.
func (e *APIError) Unwrap() error {
	if e.ErrCode == CodeStreamNotFound {
		return ErrStreamMissing
	}
	return ErrUnavailable
}
