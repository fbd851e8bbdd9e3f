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

// Most is the maximum size of a decompressed payload, in bytes, when no lower limit applies. It equals the largest
// payload that an application may publish.
const Most = 64 << 20

// Encoding is the Content-Encoding name of the only supported compression format.
const Encoding = "gzip"

// level favours speed over compression ratio, because a publisher waits while the agent compresses, and the server
// compresses its files again.
const level = gzip.BestSpeed

var writers = sync.Pool{New: func() any {
	w, err := gzip.NewWriterLevel(io.Discard, level)
	if err != nil {
		panic(err) // the level is a constant
	}
	return w
}}

// Compress returns data compressed with gzip, in a new slice. It returns false unless compression saves more bytes than
// the given overhead.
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

// IsCompressed reports whether data begins like gzip.
func IsCompressed(data []byte) bool { return bytes.HasPrefix(data, []byte("\x1f\x8b\x08")) }

var errFull = errors.New("compression does not make the payload smaller")

// boundedBuffer is a buffer whose Write fails once the content would reach limit bytes.
type boundedBuffer struct {
	buf   []byte
	limit int
}

// Write appends p to the buffer, or returns errFull if the content would reach the limit.
func (b *boundedBuffer) Write(p []byte) (int, error) {
	if len(b.buf)+len(p) >= b.limit {
		return 0, errFull
	}
	b.buf = append(b.buf, p...)
	return len(p), nil
}

// decompressor is a gzip reader together with its input, so that both can be pooled.
type decompressor struct {
	in bytes.Reader
	gz gzip.Reader
}

var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

// Expand decompresses data into a new slice of at most limit bytes. If limit is not positive or exceeds [Most], Most is
// used instead. Errors wrap [ErrDamaged] or [ErrTooLarge].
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
		err = io.ErrUnexpectedEOF // empty input also counts as truncated
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// initialCapacity returns the initial size of the buffer for decompressing data. It uses the length in the gzip
// trailer, but caps it, because the trailer has not been verified yet. It adds one byte, because only a further read
// detects the end of the data.
func initialCapacity(data []byte, limit int64) int64 {
	const tail, minCapacity, ratio = 4, 4 << 10, 16
	if len(data) < tail {
		return minCapacity
	}
	declared := int64(binary.LittleEndian.Uint32(data[len(data)-tail:]))
	return min(declared, limit, minCapacity+ratio*int64(len(data))) + 1
}

// grow returns a copy of out with about twice the capacity. The capacity is at most limit+1, which is just enough to
// detect that the limit is exceeded.
func grow(out []byte, limit int64) []byte {
	size := min(2*int64(cap(out))+512, limit+1)
	grown := make([]byte, len(out), size)
	copy(grown, out)
	return grown
}
