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

// compressionOverheadDivisor lets a compressed body exceed the payload limit by one eighth, because compression can
// make data larger.
const compressionOverheadDivisor = 8

// decompressBody wraps a gzip or deflate request body in a decompressing reader, so that all limits apply to the
// decompressed size. The first result reports whether it did so. For any other Content-Encoding it leaves the body
// alone, and returns the encoding's name as the second result.
func (x *exchange) decompressBody() (compressed bool, unsupported string) {
	encoding := strings.ToLower(strings.Join(x.r.Header["Content-Encoding"], ", "))
	if encoding == "" || encoding == "identity" || x.r.Body == http.NoBody {
		return false, ""
	}
	if encoding != "gzip" && encoding != "x-gzip" && encoding != "deflate" {
		return false, encoding
	}
	request := *x.r // copy it, because net/http keeps using the original
	request.Body = &compressedBody{ReadCloser: x.r.Body, encoding: encoding}
	request.ContentLength = -1
	x.r = &request
	return true, ""
}

// compressedBody decompresses a gzip or deflate request body while it is read.
type compressedBody struct {
	io.ReadCloser
	encoding     string
	decompressor io.Reader // created by the first Read, which runs under a deadline
	err          error     // from creating the decompressor
}

// Read returns decompressed bytes of the body. It creates the decompressor on the first call.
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

// readEncoding handles the Content-Encoding header of a publish. A payload that arrives as gzip or deflate is
// decompressed, and marked to be stored compressed. With any other encoding, the worker gets the encoded bytes and the
// header, as it would from a direct NATS publisher.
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

// readPayload reads a published payload like readBody, and decompresses it if necessary. It measures the decompressed
// size in a first pass, so that it can check the limit and reserve memory before it allocates.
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
