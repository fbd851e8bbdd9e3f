package socket

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// encoder builds the body of a pull response. It writes each JSON object as a line or, if frames is true, as a
// length-prefixed frame followed by the raw payload.
type encoder struct {
	bytes.Buffer
	frames bool
}

// writeFailures writes one record that lists the job results, such as acks, that came with the pull and could not be
// applied.
func (e *encoder) writeFailures(failed []api.SettleResult) {
	start := e.begin()
	e.writeValue("", api.SettleFailed{SettleFailed: failed})
	e.end(start, nil)
}

// writeDelivery encodes one delivery and its payload as an [api.Delivery]. It writes the fields by hand, because
// encoding/json would take several times as long.
func (e *encoder) writeDelivery(d *delivery.Delivery, data []byte) {
	m, start := d.Message, e.begin()
	e.writeText(`{"token":`, d.Token)
	e.writeText(`,"queue":`, m.Queue)
	e.writeNumber(`,"priority":`, uint64(m.Level))
	e.writeText(`,"key":`, m.Key)
	e.writeNumber(`,"seq":`, m.Seq)
	e.writeNumber(`,"attempt":`, uint64(m.Attempt))
	if m.ID != "" {
		e.writeText(`,"id":`, m.ID)
	}
	if m.Kind != "" {
		e.writeText(`,"kind":`, m.Kind)
	}
	if m.Lock != "" {
		e.writeText(`,"lock":`, m.Lock)
	}
	if m.LockLimit > 0 {
		e.writeNumber(`,"lock_limit":`, uint64(m.LockLimit))
	}
	e.writeTime(`,"enqueued_at":`, m.EnqueuedAt)
	e.writeTime(`,"deadline":`, d.Deadline)
	e.writeNumber(`,"fence":`, m.Fence())
	e.writeNumber(`,"cost":`, uint64(m.DeclaredCost()))
	e.writeNumber(`,"max_attempts":`, uint64(m.MaxAttempts))
	e.writeNumber(`,"snoozes":`, uint64(m.Snoozes))
	if m.DeadRetry {
		e.WriteString(`,"dead_retry":true`)
	}
	if !d.TimeoutAt.IsZero() {
		e.writeTime(`,"timeout_at":`, d.TimeoutAt)
	}
	if !d.GiveWayAt.IsZero() {
		e.writeTime(`,"give_way_at":`, d.GiveWayAt)
	}
	if m.ContentType != "" {
		e.writeText(`,"content_type":`, m.ContentType)
	}
	if len(m.Headers) > 0 {
		e.writeValue(`,"headers":`, m.Headers)
	} else {
		e.WriteString(`,"headers":{}`)
	}
	switch {
	case e.frames:
	case utf8.Valid(data):
		e.writeText(`,"data":`, string(data))
	default:
		e.writeValue(`,"data_base64":`, data)
	}
	e.WriteByte('}')
	e.end(start, data)
}

func (e *encoder) writeText(name, s string) {
	if !isPlainASCII(s) {
		e.writeValue(name, s)
		return
	}
	e.WriteString(name)
	e.WriteByte('"')
	e.WriteString(s)
	e.WriteByte('"')
}

func (e *encoder) writeNumber(name string, n uint64) {
	e.WriteString(name)
	e.Write(strconv.AppendUint(e.AvailableBuffer(), n, 10))
}

func (e *encoder) writeTime(name string, t time.Time) {
	e.WriteString(name)
	e.WriteByte('"')
	e.Write(t.UTC().AppendFormat(e.AvailableBuffer(), time.RFC3339Nano))
	e.WriteByte('"')
}

// writeValue writes the name argument as it is, without quoting, and then the JSON encoding of v.
func (e *encoder) writeValue(name string, v any) {
	e.WriteString(name)
	j := json.NewEncoder(&e.Buffer)
	j.SetEscapeHTML(false)
	_ = j.Encode(v)         // cannot fail for strings, bytes, string maps and the types of package api
	e.Truncate(e.Len() - 1) // remove the newline that Encode adds
}

// begin starts a line or frame of the response, and returns its offset in the buffer. Pass that offset to encoder.end.
// For a frame, begin leaves room for the lengths of the metadata and the payload.
func (e *encoder) begin() int {
	start := e.Len()
	if e.frames {
		e.Write(make([]byte, 8))
	}
	return start
}

// end finishes the line or frame that begins at offset start. For a frame, it fills in the lengths and appends the
// payload.
func (e *encoder) end(start int, payload []byte) {
	if !e.frames {
		e.WriteByte('\n')
		return
	}
	lengths := e.Bytes()[start:]
	binary.BigEndian.PutUint32(lengths, uint32(len(lengths)-4+len(payload)))
	binary.BigEndian.PutUint32(lengths[4:], uint32(len(lengths)-8))
	e.Write(payload)
}
