package socket

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// compressionOverheadDivisor allows for data that compression makes larger: by an eighth at most.
const compressionOverheadDivisor = 8

// decompressBody makes a compressed body read as the original, so that all limits apply to what it expands to.
// It returns whether it did, or else the name of an encoding that the agent cannot undo.
func (x *exchange) decompressBody() (compressed bool, unsupported string) {
	encoding := strings.ToLower(strings.Join(x.r.Header["Content-Encoding"], ", "))
	if encoding == "" || encoding == "identity" || x.r.Body == http.NoBody {
		return false, ""
	}
	if encoding != "gzip" && encoding != "x-gzip" && encoding != "deflate" {
		return false, encoding
	}
	request := *x.r // the HTTP server goes on using the original
	request.Body = &compressedBody{ReadCloser: x.r.Body, encoding: encoding}
	request.ContentLength = -1
	x.r = &request
	return true, ""
}

// compressedBody expands a body while it is read.
type compressedBody struct {
	io.ReadCloser
	encoding     string
	decompressor io.Reader // nil before the first Read, which has a deadline
	err          error     // of opening it
}

// Read implements io.Reader.
func (p *compressedBody) Read(b []byte) (n int, err error) {
	switch {
	case p.decompressor != nil || p.err != nil:
	case p.encoding == "deflate":
		p.decompressor, p.err = zlib.NewReader(p.ReadCloser)
	default:
		p.decompressor, p.err = gzip.NewReader(p.ReadCloser)
	}
	if err = p.err; err == nil {
		n, err = p.decompressor.Read(b)
	}
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}
	return n, fmt.Errorf("the Content-Encoding header says %s, but the body is not valid in that format: %s", p.encoding, err.Error())
}

// readEncoding deals with the Content-Encoding of a publish. A payload that arrives compressed is stored so.
// An unknown encoding goes to the worker with its header, as it does from a NATS publisher.
func (x *exchange) readEncoding(d *draft) error {
	compressed, unsupported := x.decompressBody()
	d.Compress = d.Compress || compressed
	if unsupported == "" {
		return nil
	}
	if err := checkText("content-encoding", unsupported, maxValue); err != nil {
		return err
	}
	d.setHeader("content-encoding", unsupported)
	x.throttled.Warn("a job has a Content-Encoding other than gzip or deflate: its worker gets the encoded bytes and the header", "queue", x.queue.Name, "encoding", unsupported)
	return nil
}

// readPayload reads the body of a publish, as body does. It measures a compressed one before it takes memory for what that expands to.
func (x *exchange) readPayload(limit int64, tooLarge func() *api.Error) ([]byte, error) {
	packed, ok := x.r.Body.(*compressedBody)
	if !ok {
		return x.readBody(limit, tooLarge)
	}
	x.r.Body = packed.ReadCloser
	raw, err := x.readBody(limit+limit/compressionOverheadDivisor+bodyChunk, tooLarge)
	if err != nil {
		return nil, err
	}
	open := func() io.Reader {
		return io.LimitReader(&compressedBody{ReadCloser: io.NopCloser(bytes.NewReader(raw)), encoding: packed.encoding}, limit+1)
	}
	plain := open()
	start, err := io.ReadAll(io.LimitReader(plain, bodyChunk))
	rest := int64(0)
	if err == nil {
		rest, err = io.Copy(io.Discard, plain)
	}
	size := int64(len(start)) + rest
	switch {
	case size > limit:
		return nil, tooLarge()
	case err != nil:
		return nil, x.bodyError(err)
	case rest == 0:
		return start, nil
	}
	if err := x.reserve(x.expanded, size); err != nil {
		return nil, err
	}
	data := make([]byte, size)
	_, err = io.ReadFull(open(), data)
	return data, err
}
