package logbuffer

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// Writer buffers lines, and writes them to an output in the background. It is safe for concurrent use.
type Writer struct {
	out         io.Writer
	limit       int
	reportDrops func(lines int)

	mu      sync.Mutex
	pending []entry       // the first entry stays here while it is being written
	size    int           // the bytes in pending
	drained chan struct{} // closed when the goroutine that writes has ended; nil while there is none
}

// entry is a buffered line.
type entry struct {
	line         []byte
	droppedAfter int // how many lines were dropped between this one and the next
}

// New returns a Writer that holds up to limit bytes for out. An empty buffer accepts a line of any size. The Writer
// calls reportDrops between two writes to out, so that function may write to out itself.
func New(out io.Writer, limit int, reportDrops func(lines int)) *Writer {
	return &Writer{out: out, limit: limit, reportDrops: reportDrops}
}

// Write buffers one line, or drops it if the buffer is full. It never blocks, and never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) > 0 && w.size+len(line) > w.limit {
		w.pending[len(w.pending)-1].droppedAfter++
		return len(line), nil
	}
	w.pending = append(w.pending, entry{line: bytes.Clone(line)})
	w.size += len(line)
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
	return len(line), nil
}

// drain writes the buffered lines, and returns when none is left.
func (w *Writer) drain() {
	for line, ok := w.first(); ok; line, ok = w.first() {
		_, _ = w.out.Write(line)
		if dropped := w.removeFirst(); dropped > 0 {
			w.reportDrops(dropped)
		}
	}
}

// first returns the oldest line. If there is none, it records that the drain has ended.
func (w *Writer) first() (line []byte, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		close(w.drained)
		w.pending, w.drained = nil, nil
		return nil, false
	}
	return w.pending[0].line, true
}

// removeFirst removes the oldest line, and returns how many lines were dropped after it.
func (w *Writer) removeFirst() (dropped int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := w.pending[0]
	w.pending[0] = entry{}
	w.pending = w.pending[1:]
	w.size -= len(first.line)
	return first.droppedAfter
}

// Flush waits until the buffer is empty, but no longer than timeout. A Writer with an empty buffer has no goroutine.
func (w *Writer) Flush(timeout time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(timeout):
	}
}
