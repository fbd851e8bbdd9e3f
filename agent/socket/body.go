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
	// bodyPiece is how much of a body is read before it is counted, and the most that is allocated before its bytes are there.
	bodyPiece = 64 << 10
	// restHTTP is up to how many unread bytes of a body the HTTP server reads by itself after an answer.
	restHTTP = 256 << 10
	// restTime bounds how long the rest of a refused body is read.
	restTime = 2 * time.Second
	// maxCommand is how long the body of an operator's call may be.
	maxCommand = 64 << 10
)

// body reads the whole body, if it has at most limit bytes; otherwise the error is tooLarge. What it takes of the memory for all
// bodies is given back by release, at the latest when the request ends.
func (x *exchange) body(limit int64, tooLarge func() *api.Error) ([]byte, error) {
	if x.r.Body == http.NoBody {
		return nil, nil
	}
	if x.r.ContentLength > limit {
		return nil, tooLarge()
	}
	var b bytes.Buffer
	b.Grow(int(min(max(x.r.ContentLength, 0), bodyPiece)) + bytes.MinRead)
	for {
		n, err := io.CopyN(&b, pacedBody{x}, bodyPiece)
		switch {
		case int64(b.Len()) > limit:
			return nil, tooLarge()
		case !x.bodies.TryAcquire(n):
			return nil, overloaded("the agent is handling too many large requests at the same time: try again")
		}
		x.held += n
		if errors.Is(err, io.EOF) {
			x.bodyDone()
			return b.Bytes(), nil
		}
		if err != nil {
			return nil, x.broken(err)
		}
	}
}

// release returns the body's part of the memory for all bodies.
func (x *exchange) release() {
	x.bodies.Release(x.held)
	x.held = 0
}

// noBody refuses the body of a call that takes none: a purge with {"key":"acme"} is not meant for the whole queue. An empty JSON object
// says nothing, and some clients always send one.
func (x *exchange) noBody() error {
	refusal := func() *api.Error {
		return badRequest("this call takes no body: pass the values in the path and the query parameters")
	}
	text, err := x.body(4<<10, refusal)
	if err == nil && len(bytes.TrimSpace(text)) > 0 && decode(text, &struct{}{}) != nil {
		return refusal()
	}
	return err
}

// pacedBody is a request's body in which every byte has its own time.
type pacedBody struct{ x *exchange }

// Read implements io.Reader.
func (p pacedBody) Read(b []byte) (int, error) {
	p.x.awaitBody()
	return p.x.r.Body.Read(b)
}

// awaitBody gives the next byte of the body its time.
func (x *exchange) awaitBody() {
	_ = x.rc.SetReadDeadline(time.Now().Add(x.limits.bodyTimeout))
}

// bodyDone lets the client be silent again. The HTTP server goes on to read, to notice when it leaves.
func (x *exchange) bodyDone() {
	x.heard = true
	_ = x.rc.SetReadDeadline(time.Time{})
}

// broken translates an error of reading a body.
func (x *exchange) broken(err error) error {
	x.heard = true
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return badRequest("no part of the body arrived for %v: send the body without pauses", x.limits.bodyTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return badRequest("the body ended before its Content-Length")
	}
	return badRequest("the body cannot be read: %.200s", err.Error())
}

// sendsMore reports whether the client may be sending more of a body than the HTTP server reads by itself. If so, the connection is
// not used again, and the body can be read after the answer was written.
func (x *exchange) sendsMore(status int) bool {
	small := x.r.ContentLength >= 0 && x.r.ContentLength <= restHTTP && status != http.StatusRequestEntityTooLarge
	if x.heard || x.r.Body == http.NoBody || small {
		return false
	}
	x.w.Header()["Connection"] = []string{"close"}
	return x.rc.EnableFullDuplex() == nil
}

// readRest sends the answer, and then reads what else the client sends, for a while, and drops it. Many clients look for an
// answer only when they have sent everything: if the connection were closed before, their own write would break, and they
// would never see why they were refused.
func (x *exchange) readRest() {
	if x.rc.Flush() == nil && x.rc.SetReadDeadline(time.Now().Add(restTime)) == nil {
		_, _ = io.CopyN(io.Discard, x.r.Body, x.limits.bodyBytes)
	}
}

// decode reads a JSON text that is one value, without unknown members. The error is in the words of its sender: the decoder's
// own name the types of this program.
func decode(text []byte, into any) error {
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

// command reads the JSON body of an operator's call; hint says what it looks like.
func (x *exchange) command(into any, hint string) error {
	text, err := x.body(maxCommand, func() *api.Error { return badRequest("the body is limited to %d bytes: %s", maxCommand, hint) })
	if err != nil {
		return err
	}
	if err := decode(text, into); err != nil {
		return badRequest("the body cannot be read (%s): %s", err.Error(), hint)
	}
	return nil
}
