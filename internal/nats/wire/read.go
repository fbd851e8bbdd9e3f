package wire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/fastjson"
)

// Stored is a message that was read from a stream. Reading does not consume or remove the message.
type Stored struct {
	Subject string
	Seq     uint64
	Header  nats.Header
	Data    []byte
	Time    time.Time
}

// Look selects one message of a stream. With a Filter, which may have wildcards, it selects the first matching message
// at or after Seq. Without a Filter, it selects exactly the message at Seq.
type Look struct {
	Seq    uint64 `json:"seq,omitempty"`
	Filter string `json:"next_by_subj,omitempty"`
	Last   string `json:"last_by_subj,omitempty"` // if set, selects the last message on this subject instead
	// Time, if set, replaces Seq. It selects the first message that was stored at or after that time.
	Time *time.Time `json:"start_time,omitempty"`
}

const codeNoMessage = 10037 // the message does not exist, or the server's store has failed

// startsAfter reports whether l's start position lies after a message with the given sequence and stored time.
func (l Look) startsAfter(seq uint64, stored time.Time) bool {
	if l.Time != nil {
		return l.Time.After(stored)
	}
	return l.Seq > seq
}

// Read returns the message that l selects, or nil if there is none. Before it reports that there is none, it checks the
// stream's message counts, and returns [ErrUnreadable] if they show that the message exists. It never accepts "no
// message found" from a mirror or a lagging replica.
//
// Read also works for a stream behind a leaf node. Only for such a stream can it return a message that was deleted a
// moment ago.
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

// readOnce reads the message that l selects. Unlike [Wire.Read], it does not double-check a "no message found" reply.
// So a nil result means either that there is no such message, or that the server's store has failed.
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

// ReadAtLeader asks only the stream's leader for the message that l selects, and does not verify the reply. A nil
// result means that there is no such message, or that the server's store has failed.
func (w *Wire) ReadAtLeader(ctx context.Context, stream string, l Look) (*Stored, error) {
	return w.readAtLeader(ctx, stream, l)
}

// readAtLeader reads one message with STREAM.MSG.GET, which only the stream's leader answers. The timeout allows for
// the largest message that the server accepts; see [Wait]. That can be long, so a lost request is repeated meanwhile.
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
	err := w.callAPI(ctx, w.NC.requestUntilAnswered, Wait(w.NC.MaxPayload()), "STREAM.MSG.GET."+stream, l, &r)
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
		// Headers that do not parse could not be delivered anyway, so return the message without them.
		m.Header, _ = nats.DecodeHeadersMsg(r.Message.Header)
	}
	return m, nil
}

// API sends body as JSON to the subject "$JS.API." + endpoint, waits up to timeout, and decodes the reply into v. If
// JetStream replies with an error, API returns an [APIError]. After a timeout, the error wraps [ErrUnavailable] and
// [context.DeadlineExceeded], although the request may have taken effect.
func (w *Wire) API(ctx context.Context, timeout time.Duration, endpoint string, body, v any) error {
	return w.callAPI(ctx, w.NC.RequestMsgWithContext, timeout, endpoint, body, v)
}

// A requestFunc sends a request, and waits for its answer.
type requestFunc func(context.Context, *nats.Msg) (*nats.Msg, error)

// callAPI is [Wire.API] with a choice of how the request is sent.
func (w *Wire) callAPI(ctx context.Context, request requestFunc, timeout time.Duration, endpoint string, body, v any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m := &nats.Msg{Subject: "$JS.API." + endpoint, Data: data}
	answer, err := Permitted(ctx, w, m.Subject, func(ctx context.Context) (*nats.Msg, error) { return request(ctx, m) })
	if err != nil {
		return Translate(err)
	}
	var refused struct {
		Error *APIError `json:"error"`
	}
	if err := errors.Join(fastjson.Unmarshal(answer.Data, &refused), fastjson.Unmarshal(answer.Data, v)); err != nil {
		return err
	}
	if refused.Error != nil {
		return refused.Error
	}
	return nil
}

// APIError is an error reply of JetStream's API.
type APIError struct {
	ErrCode     int    `json:"err_code"`
	Description string `json:"description"`
}

// CodeStreamNotFound is JetStream's error code for a stream that does not exist.
const CodeStreamNotFound = 10059

// Error returns JetStream's description of the error, and its code.
func (e *APIError) Error() string { return fmt.Sprintf("%s (%d)", e.Description, e.ErrCode) }

// Unwrap returns [ErrStreamMissing] if the stream does not exist, and [ErrUnavailable] otherwise.
func (e *APIError) Unwrap() error {
	if e.ErrCode == CodeStreamNotFound {
		return ErrStreamMissing
	}
	return ErrUnavailable
}
