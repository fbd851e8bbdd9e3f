// Package streamfile reads and writes the compressed archives in which nats-server 2.15 and later exchange a stream's messages.
//
// # Guarantees
//
//   - [Read] returns an error for an archive that is cut short or fails a checksum.
//   - Neither reading nor writing holds more than one entry and one block of compressed data.
//
// # Non-guarantees
//
//   - Nothing checks that sequences ascend, or that the state describes the entries.
package streamfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/archive"
)

const (
	stateEntry = "state.json"
	// blockSize is small, because a backup has a writer open for every stream.
	blockSize = 128 << 10
)

// ErrDamaged reports that an archive cannot be read to its end.
var ErrDamaged = errors.New("damaged or cut short")

// Entry is one item of an archive: a message, or a consumer if it has no sequence. A message's Body holds its headers
// followed by its payload.
type Entry struct {
	archive.Header
	Body []byte
}

// Headers returns the encoded headers of a message.
func (e Entry) Headers() []byte { return e.Body[:e.HeaderSize] }

// Payload returns the payload of a message.
func (e Entry) Payload() []byte { return e.Body[e.HeaderSize:] }

// Entries is a function that calls visit for each entry in order, and stops at the first error from visit.
type Entries func(visit func(Entry) error) error

// Read calls visit for each entry of an archive, except for the stream's state. It returns the first error of visit, or one that wraps
// [ErrDamaged].
func Read(r io.Reader, visit func(Entry) error) error {
	for in := archive.NewReader(s2.NewReader(r)); ; {
		e, err := readEntry(in)
		switch {
		case err != nil:
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		case e.Header == archive.Header{}:
			return nil
		case e.Sequence == 0 && e.Name == stateEntry:
			continue
		}
		if err := visit(e); err != nil {
			return err
		}
	}
}

func readEntry(in *archive.Reader) (Entry, error) {
	header, err := in.Next()
	if err != nil {
		return Entry{}, err
	}
	body, err := io.ReadAll(in)
	if err == nil && int64(len(body)) != header.HeaderSize+header.PayloadSize {
		err = io.ErrUnexpectedEOF
	}
	return Entry{*header, body}, err
}

// Writer writes an archive, entry by entry. It is not safe for concurrent use.
type Writer struct {
	compressor *s2.Writer
	out        *archive.Writer
}

// NewWriter returns a Writer for a new archive. Unlike [Write], it adds no entry for the stream's state.
func NewWriter(w io.Writer) *Writer {
	packed := s2.NewWriter(w, s2.WriterBlockSize(blockSize), s2.WriterConcurrency(1))
	return &Writer{packed, archive.NewWriter(packed)}
}

// Add appends an entry.
func (w *Writer) Add(e Entry) error {
	if err := w.out.WriteHeader(&e.Header); err != nil {
		return err
	}
	_, err := w.out.Write(e.Body)
	return err
}

// Finish marks the archive as complete and flushes it. It does not close the underlying writer.
func (w *Writer) Finish() error {
	return errors.Join(w.Add(Entry{}), w.out.Close(), w.compressor.Close())
}

// Flush ends the current compressed block, so that a reader can decode all entries so far from what has been written.
func (w *Writer) Flush() error { return w.compressor.Flush() }

// AddState appends the stream's state, with which an archive must begin if a server is to restore it.
func (w *Writer) AddState(state server.StreamState) error {
	text, _ := json.Marshal(state) // cannot fail: numbers and times
	return w.Add(Entry{archive.Header{Name: stateEntry, PayloadSize: int64(len(text))}, text})
}

// Write writes a whole archive that a server can restore.
func Write(to io.Writer, state server.StreamState, all Entries) error {
	w := NewWriter(to)
	if err := w.AddState(state); err != nil {
		return err
	}
	if err := all(w.Add); err != nil {
		return err
	}
	return w.Finish()
}
