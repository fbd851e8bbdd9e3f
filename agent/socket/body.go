package socket

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// bodyChunk is how much of a body is read before it is counted, and the most that is allocated before its bytes are there.
	bodyChunk = 64 << 10
	// maxAutoDiscard is up to how many unread bytes of a body the HTTP server reads by itself after an answer.
	maxAutoDiscard = 256 << 10
	// discardTimeout bounds how long the rest of a refused body is read.
	discardTimeout = 2 * time.Second
	// maxCommandBytes is how long the body of an operator's call may be.
	maxCommandBytes = 64 << 10
)

// readBody reads the whole body, if it has at most limit bytes; otherwise the error is tooLarge. What it takes of the memory for all
// bodies is given back by release, at the latest when the request ends.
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

// releaseBody returns the body's part of the memory for all bodies.
func (x *exchange) releaseBody() {
	x.bodies.Release(x.bodyBytes)
	x.bodyBytes = 0
}

// checkNoBody refuses the body of a call that takes none: a purge with {"key":"acme"} is not meant for the whole queue. An empty JSON object
// says nothing, and some clients always send one.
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

// deadlineReader is a request's body in which every byte has its own time.
type deadlineReader struct{ x *exchange }

// Read implements io.Reader.
func (p deadlineReader) Read(b []byte) (int, error) {
	p.x.extendReadDeadline()
	return p.x.r.Body.Read(b)
}

// extendReadDeadline gives the next byte of the body its time.
func (x *exchange) extendReadDeadline() {
	_ = x.rc.SetReadDeadline(time.Now().Add(x.limits.bodyTimeout))
}

// finishBody lets the client be silent again. The HTTP server goes on to read, to notice when it leaves.
func (x *exchange) finishBody() {
	x.bodyFinished = true
	_ = x.rc.SetReadDeadline(time.Time{})
}

// bodyError translates an error of reading a body.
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

// prepareDiscard reports whether the client may be sending more of a body than the HTTP server reads by itself. If so, the connection is
// not used again, and the body can be read after the answer was written.
func (x *exchange) prepareDiscard(status int) bool {
	small := x.r.ContentLength >= 0 && x.r.ContentLength <= maxAutoDiscard && status != http.StatusRequestEntityTooLarge
	if x.bodyFinished || x.r.Body == http.NoBody || small {
		return false
	}
	x.w.Header()["Connection"] = []string{"close"}
	return x.rc.EnableFullDuplex() == nil
}

// discardBody sends the answer, and then reads what else the client sends, for a while, and drops it. Many clients look for an
// answer only when they have sent everything: if the connection were closed before, their own write would break, and they
// would never see why they were refused.
func (x *exchange) discardBody() {
	if x.rc.Flush() == nil && x.rc.SetReadDeadline(time.Now().Add(discardTimeout)) == nil {
		_, _ = io.CopyN(io.Discard, x.r.Body, x.limits.bodyBytes)
	}
}

// decodeStrict reads a JSON text that is one value, without unknown members. The error is in the words of its sender: the decoder's
// own name the types of this program.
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
	case errors.As(err, &kind) && kind.Field != "":
		return fmt.Errorf("%.64s cannot be a JSON %.32s", kind.Field, kind.Value)
	case errors.As(err, &kind):
		return fmt.Errorf("a JSON %.32s is not expected here", kind.Value)
	case errors.Is(err, io.EOF):
		return errors.New("the JSON is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the JSON ends too early")
	}
	return fmt.Errorf("%.200s", strings.TrimPrefix(err.Error(), "json: "))
}

// readCommand reads the JSON body of an operator's call; hint says what it looks like.
func (x *exchange) readCommand(into any, hint string) error {
	text, err := x.readBody(maxCommandBytes, func() *api.Error { return badRequest("the body is limited to %d bytes: %s", maxCommandBytes, hint) })
	if err != nil {
		return err
	}
	if err := decodeStrict(text, into); err != nil {
		return badRequest("the body cannot be read (%s): %s", err.Error(), hint)
	}
	return nil
}
