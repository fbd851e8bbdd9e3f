package payload

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// Most is the size to which a payload may expand where nothing else bounds it, in bytes: as much as an application may publish.
const Most = 64 << 20

// Encoding names the one way to compress, as a Content-Encoding does.
const Encoding = "gzip"

// Speed beats ratio: the agent compresses while a publisher waits, and the server's disk compresses again.
const level = gzip.BestSpeed

var writers = sync.Pool{New: func() any {
	w, err := gzip.NewWriterLevel(io.Discard, level)
	if err != nil {
		panic(err) // the level is a constant
	}
	return w
}}

// Compress returns data compressed, in memory of its own; false when that would save less than overhead bytes.
func Compress(data []byte, overhead int) ([]byte, bool) {
	limit := len(data) - overhead
	if limit <= 0 {
		return nil, false
	}
	out := &boundedBuffer{limit: limit, buf: make([]byte, 0, min(limit, 512+len(data)/4))}
	w, _ := writers.Get().(*gzip.Writer)
	defer func() {
		w.Reset(io.Discard) // a pooled writer must not keep the payload alive
		writers.Put(w)
	}()
	w.Reset(out)
	if _, err := w.Write(data); err != nil || w.Close() != nil {
		return nil, false
	}
	return out.buf, true
}

var errFull = errors.New("compression does not make the payload smaller")

// boundedBuffer is a buffer that refuses writes beyond a limit.
type boundedBuffer struct {
	buf   []byte
	limit int
}

// Write implements io.Writer.
func (b *boundedBuffer) Write(p []byte) (int, error) {
	if len(b.buf)+len(p) >= b.limit {
		return 0, errFull
	}
	b.buf = append(b.buf, p...)
	return len(p), nil
}

// decompressor is a reader of compressed payloads, to be used again.
type decompressor struct {
	in bytes.Reader
	gz gzip.Reader
}

var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

// Expand returns the decompressed data, in memory of its own. limit is how many bytes that may have; a limit of 0 or
// less, and one above [Most], is Most. Errors wrap [ErrDamaged] or [ErrTooLarge].
func Expand(data []byte, limit int64) ([]byte, error) {
	if limit <= 0 || limit > Most {
		limit = Most
	}
	s, _ := decompressors.Get().(*decompressor)
	defer func() {
		s.in.Reset(nil)
		decompressors.Put(s)
	}()
	s.in.Reset(data)
	if err := s.gz.Reset(&s.in); err != nil {
		return nil, wrapDamaged(err)
	}
	out := make([]byte, 0, initialCapacity(data, limit))
	for {
		n, err := s.gz.Read(out[len(out):cap(out)])
		out = out[:len(out)+n]
		switch {
		case int64(len(out)) > limit:
			return nil, fmt.Errorf("%w (more than %d bytes)", ErrTooLarge, limit)
		case errors.Is(err, io.EOF):
			return out, nil
		case err != nil:
			return nil, wrapDamaged(err)
		case len(out) == cap(out):
			out = grow(out, limit)
		}
	}
}

func wrapDamaged(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // nothing at all is not whole either
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// initialCapacity is how much room to make at first: what the payload's end says that it needs, as far as that is believable
// before anything was read. One byte more, because only reading on shows the end.
func initialCapacity(data []byte, limit int64) int64 {
	const tail, minCapacity, ratio = 4, 4 << 10, 16
	if len(data) < tail {
		return minCapacity
	}
	declared := int64(binary.LittleEndian.Uint32(data[len(data)-tail:]))
	return min(declared, limit, minCapacity+ratio*int64(len(data))) + 1
}

// grow makes room for as much again, but for no more than a byte over the limit, which shows that it is passed.
func grow(out []byte, limit int64) []byte {
	size := min(2*int64(cap(out))+512, limit+1)
	grown := make([]byte, len(out), size)
	copy(grown, out)
	return grown
}
