package socket

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// bodyChunk is how many bytes of a body are read at a time, before they are charged to the memory limit. It is also
	// the most that is allocated before the bytes arrive.
	bodyChunk = 64 << 10
	// maxAutoDiscard is the most unread bytes of a request body that net/http discards by itself after the response.
	maxAutoDiscard = 256 << 10
	// discardTimeout limits the time spent discarding the rest of a rejected request's body.
	discardTimeout = 2 * time.Second
	// maxCommandBytes limits the size of a JSON command body, such as that of an operator's call.
	maxCommandBytes = 64 << 10
)

// readBody reads the whole request body. If the body exceeds limit bytes, it returns the error from tooLarge. The bytes
// count against the server's memory limit for bodies until releaseBody is called or the request ends.
func (x *exchange) readBody(limit int64, tooLarge func() *api.Error) ([]byte, error) {
	if x.r.Body == http.NoBody {
		return nil, nil
	}
	if x.r.ContentLength > limit {
		return nil, tooLarge()
	}
	var b bytes.Buffer
	b.Grow(int(min(max(x.r.ContentLength, 0), bodyChunk)) + bytes.MinRead)
	for {
		n, err := io.CopyN(&b, deadlineReader{x}, bodyChunk)
		switch {
		case int64(b.Len()) > limit:
			return nil, tooLarge()
		case !x.bodies.TryAcquire(n):
			return nil, overloaded("the agent is handling too many large requests at the same time: try again")
		}
		x.bodyBytes += n
		if errors.Is(err, io.EOF) {
			x.finishBody()
			return b.Bytes(), nil
		}
		if err != nil {
			return nil, x.bodyError(err)
		}
	}
}

// releaseBody stops counting the request's body against the server's memory limit for bodies.
func (x *exchange) releaseBody() {
	x.bodies.Release(x.bodyBytes)
	x.bodyBytes = 0
}

// checkNoBody returns an error if the request has a body, for routes that take none. Ignoring the body would be
// dangerous: a purge with {"key":"acme"} is not meant for the whole queue. An empty JSON object is accepted, because
// some clients always send one.
func (x *exchange) checkNoBody() error {
	refusal := func() *api.Error {
		return badRequest("this call takes no body: pass the values in the path and the query parameters")
	}
	text, err := x.readBody(4<<10, refusal)
	if err == nil && len(bytes.TrimSpace(text)) > 0 && decodeStrict(text, &struct{}{}) != nil {
		return refusal()
	}
	return err
}

// deadlineReader reads a request body, and renews the read deadline before each read. The timeout therefore limits
// pauses, not the whole upload.
type deadlineReader struct{ x *exchange }

// Read renews the read deadline, and then reads from the request body.
func (p deadlineReader) Read(b []byte) (int, error) {
	p.x.extendReadDeadline()
	return p.x.r.Body.Read(b)
}

// extendReadDeadline gives the client another bodyTimeout to send more of the body.
func (x *exchange) extendReadDeadline() {
	_ = x.rc.SetReadDeadline(time.Now().Add(x.limits.bodyTimeout))
}

// finishBody marks the request body as fully read, and clears the read deadline. The client sends nothing more, but
// net/http keeps reading in the background to detect a disconnect, and that read must not time out.
func (x *exchange) finishBody() {
	x.bodyFinished = true
	_ = x.rc.SetReadDeadline(time.Time{})
}

// bodyError converts an error from reading the request body into an API error, and marks the body as finished.
func (x *exchange) bodyError(err error) error {
	x.bodyFinished = true
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return badRequest("no part of the body arrived for %v: send the body without pauses", x.limits.bodyTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return badRequest("the body ended before its Content-Length")
	}
	return badRequest("the body cannot be read: %.200s", err.Error())
}

// prepareDiscard reports whether discardBody must run after the response. That is the case if the unread part of the
// request body might be larger than net/http discards by itself. prepareDiscard then marks the connection for closing,
// and enables full duplex so that the body stays readable after the response.
func (x *exchange) prepareDiscard(status int) bool {
	small := x.r.ContentLength >= 0 && x.r.ContentLength <= maxAutoDiscard && status != http.StatusRequestEntityTooLarge
	if x.bodyFinished || x.r.Body == http.NoBody || small {
		return false
	}
	x.w.Header()["Connection"] = []string{"close"}
	return x.rc.EnableFullDuplex() == nil
}

// discardBody flushes the response, and then reads and discards the rest of the request body for up to discardTimeout.
// Many clients read the response only after sending the whole body. If the connection closed earlier, their write would
// fail, and they would never see why the request was rejected.
func (x *exchange) discardBody() {
	if x.rc.Flush() == nil && x.rc.SetReadDeadline(time.Now().Add(discardTimeout)) == nil {
		_, _ = io.CopyN(io.Discard, x.r.Body, x.limits.bodyBytes)
	}
}

// decodeStrict unmarshals text into the given pointer. The text must be exactly one JSON value, without unknown fields.
// Errors are reworded for the client, because the errors of encoding/json mention this program's Go types.
func decodeStrict(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(into)
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil && len(bytes.TrimSpace(text[d.InputOffset():])) > 0:
		return errors.New("extra data follows the JSON value")
	case err == nil:
		return nil
	case errors.As(err, &kind) && withoutIndexes(kind.Field) != "":
		return fmt.Errorf("%.64s cannot be a JSON %.32s", withoutIndexes(kind.Field), kind.Value)
	case errors.As(err, &kind):
		return fmt.Errorf("a JSON %.32s is not expected here", kind.Value)
	case errors.Is(err, io.EOF):
		return errors.New("the JSON is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the JSON ends too early")
	}
	return fmt.Errorf("%.200s", strings.TrimPrefix(err.Error(), "json: "))
}

// withoutIndexes removes the positions in lists from the path of a field, so that "0.token" becomes "token".
func withoutIndexes(path string) string {
	isIndex := func(part string) bool { return strings.Trim(part, "0123456789") == "" }
	return strings.Join(slices.DeleteFunc(strings.Split(path, "."), isIndex), ".")
}

// readCommand reads a small JSON request body, and unmarshals it into the given pointer. Unknown fields are errors. The
// hint argument shows a valid body, and is added to the error messages.
func (x *exchange) readCommand(into any, hint string) error {
	return x.decodeCommand(into, hint, false)
}

// readOptionalCommand is like readCommand, but also accepts an empty body.
func (x *exchange) readOptionalCommand(into any, hint string) error {
	return x.decodeCommand(into, hint, true)
}

func (x *exchange) decodeCommand(into any, hint string, optional bool) error {
	text, err := x.readBody(maxCommandBytes, func() *api.Error { return badRequest("the body is limited to %d bytes: %s", maxCommandBytes, hint) })
	if err != nil || optional && len(bytes.TrimSpace(text)) == 0 {
		return err
	}
	if err := decodeStrict(text, into); err != nil {
		return badRequest("the body cannot be read (%s): %s", err.Error(), hint)
	}
	if x.change != nil {
		x.change.command = withoutSearchText(text)
	}
	return nil
}
