package socket

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/internal/parse"
	"github.com/fairlead/fairlead/internal/textfile"
)

const (
	// lineOverhead is how many bytes a line may have beyond its payload: metadata, and a payload whose bytes are escaped.
	lineOverhead = 128 << 10
	// escapeExtra is how much longer a \u escape is than the two bytes that a line may use for each byte of payload.
	escapeExtra = 4
	// maxBatchBytes is how much of a batch is under way. One line is always let through.
	maxBatchBytes = 8 << 20
	// maxUnansweredLines is how many lines are read ahead of a client that does not read their answers: many first write a whole batch.
	maxUnansweredLines = 1 << 16
)

// batch is one batch being stored.
type batch struct {
	*exchange
	inFlightBytes *semaphore.Weighted // for bytes under way
	window        *window             // for lines under way
	lines         chan *batchLine     // written by read, read by answer

	compressed bool // the body expands while it is read
	sawLine    bool // a line was read
	isArray    bool // the first one opened a JSON array
}

// handleBatch stores the lines of the body, and answers them in order, while it reads on.
//
//	read (this goroutine) --line--> answer
//	                \--> the agent, in the order of the lines; it sets the line's outcome
func (x *exchange) handleBatch() (any, error) {
	if err := x.authorizePublish(); err != nil {
		return nil, err
	}
	packed, unsupported := x.decompressBody()
	if unsupported != "" {
		x.throttled.Warn("a batch has a Content-Encoding other than gzip or deflate, and is read as plain text", "queue", x.queue.Name)
	}
	if err := x.rc.EnableFullDuplex(); err != nil {
		return nil, err
	}
	// The first byte before the head: a client that waits for "100 Continue" gets it when its body is read.
	in := bufio.NewReaderSize(deadlineReader{x}, bodyChunk)
	if first, err := in.Peek(1); err != nil && !errors.Is(err, io.EOF) {
		return nil, x.bodyError(err)
	} else if err == nil && textfile.MayBeUTF16(first[0]) { // UTF-8 is spared the decoder's copy
		in = bufio.NewReaderSize(textfile.Reader(in), bodyChunk)
	}
	x.writeHeader(http.StatusOK, api.TypeNDJSON, -1)
	ahead := int64(maxUnansweredLines)
	if x.r.ContentLength >= 0 {
		ahead = min(ahead, x.r.ContentLength/2) // a line has two bytes
	}
	b := &batch{exchange: x, compressed: packed, inFlightBytes: semaphore.NewWeighted(maxBatchBytes), window: newWindow(), lines: make(chan *batchLine, ahead)}
	ctx, cancel := context.WithCancel(x.workCtx)
	defer cancel()
	var writeErr error
	var writer sync.WaitGroup
	writer.Go(func() { writeErr = b.writeResults(cancel) })
	err := b.readLines(ctx, in)
	close(b.lines)
	writer.Wait()
	if err = errors.Join(err, writeErr); err != nil {
		x.Logger.Debug("a batch was interrupted", "queue", x.queue.Name, "error", err)
		panic(http.ErrAbortHandler) // the client sees an answer without its end
	}
	return nil, nil
}

// readLines reads lines and starts their publishes, in their order. It returns the error that ended the body too early.
func (b *batch) readLines(ctx context.Context, in *bufio.Reader) error {
	for {
		l := &batchLine{done: make(chan struct{})}
		readErr := b.readLine(ctx, l, in)
		if readErr != nil && !errors.Is(readErr, io.EOF) {
			b.releaseLine(l)
			return b.bodyError(readErr)
		}
		if len(l.text) > 0 || l.err != nil {
			p := b.parse(l)
			p.More = readErr == nil && in.Buffered() > 0
			if err := b.waitForCapacity(ctx, l, &p); err != nil {
				b.releaseLine(l)
				return err
			}
			b.lines <- l
			b.publish(l, &p)
		} else {
			b.releaseLine(l) // nothing but white space
		}
		if readErr != nil {
			b.finishBody()
			return nil
		}
	}
}

// parse returns the publication that a line describes. If the line is invalid, it sets the line's error instead.
func (b *batch) parse(l *batchLine) broker.Publication {
	if q, ok := b.Agent.Definition(b.queue.Name); ok { // a batch can go on for days
		*b.queue = q
	}
	b.isArray = b.isArray || !b.sawLine && parse.OpensArray(l.text)
	b.sawLine = true
	if b.isArray { // else its last element, which has no comma, would be stored alone
		l.err = badRequest("the batch cannot be read: %v", parse.ErrArray)
	}
	if l.err != nil {
		return broker.Publication{}
	}
	p, err := parseLine(b.queue, l.text, b.payloadLimit())
	if err != nil {
		l.err = b.toAPIError(err)
		return broker.Publication{}
	}
	b.warnMissingKey(&p)
	return p
}

// waitForCapacity waits until there is room for a line. After an error the batch is over.
func (b *batch) waitForCapacity(ctx context.Context, l *batchLine, p *broker.Publication) (err error) {
	l.size = min(int64(len(l.text)), maxBatchBytes)
	if err = b.inFlightBytes.Acquire(ctx, l.size); err == nil {
		grouped := p.NeedsOneWrite() && b.SharesSyncs != nil && b.SharesSyncs(b.queue.Name)
		l.ticket, err = b.window.enter(ctx, grouped)
	}
	return err
}

// publish starts to store a line's publication. An invalid line gets its answer at once.
func (b *batch) publish(l *batchLine, p *broker.Publication) {
	stored := func(receipt broker.Receipt, err error) {
		if l.receipt = receipt; err != nil {
			l.err = b.toAPIError(err)
		}
		l.text = nil
		b.window.leave(l.ticket, receipt, err)
		b.inFlightBytes.Release(l.size)
		b.releaseLine(l)
		close(l.done)
	}
	if l.err != nil {
		stored(broker.Receipt{}, l.err)
		return
	}
	b.Agent.PublishAsync(b.queue.Name, *p, stored)
}

// writeResults writes the outcomes in order. After an error it calls gone, and goes on to take lines.
func (b *batch) writeResults(cancel func()) (err error) {
	out := bufio.NewWriterSize(b.w, bodyChunk)
	encoder := json.NewEncoder(out)
	flush := func() {
		if err == nil && out.Buffered() > 0 {
			err = errors.Join(out.Flush(), b.rc.Flush())
		}
	}
	for l := range b.lines {
		if err != nil {
			cancel()
			continue
		}
		select {
		case <-l.done:
		default:
			flush() // what is known is told before one waits
			<-l.done
		}
		if l.err != nil {
			err = encoder.Encode(api.ErrorBody{Error: l.err})
		} else if l.receipt.Seq > 0 && !l.receipt.Duplicate { // the usual answer, without reflection
			_, err = out.Write(append(strconv.AppendUint(append(out.AvailableBuffer(), `{"seq":`...), l.receipt.Seq, 10), `,"duplicate":false}`+"\n"...))
		} else {
			err = encoder.Encode(api.BatchResult{Seq: l.receipt.Seq, Delayed: l.receipt.Delayed, Duplicate: l.receipt.Duplicate})
		}
		if len(b.lines) == 0 {
			flush()
		}
	}
	return err
}

// batchLine is one line of a batch, and its place in the answer.
type batchLine struct {
	text          []byte
	bodyBytes     int64 // of the memory for all bodies
	expandedBytes int64 // of the memory for what compressed bodies expand to
	size          int64 // of the room for bytes under way
	ticket        ticket

	done    chan struct{} // closed when the rest is set
	receipt broker.Receipt
	err     *api.Error
}

// readLine reads a line, without surrounding white space. The error is the input's, io.EOF with the last line. When something is wrong with
// the line itself that is in l.err, and the next one can be read.
//
// The line's size is checked while it arrives, before it is assembled or parsed.
func (b *batch) readLine(ctx context.Context, l *batchLine, in *bufio.Reader) error {
	var pieces [][]byte
	size, escapes, most := 0, 0, int(2*b.payloadLimit())+lineOverhead
	for {
		piece, err := in.ReadSlice('\n')
		partial := errors.Is(err, bufio.ErrBufferFull) // what fits into the buffer is not counted
		size += len(piece)
		escapes += bytes.Count(piece, []byte(`\u`))
		if partial && b.compressed && size == len(piece) {
			// A few bytes on the wire can become the longest line. Reserving piece by piece would let two lines wait for each other.
			l.expandedBytes, l.err = b.expanded.acquire(ctx, int64(most+escapeExtra*(most/2)))
		}
		switch {
		case l.err != nil: // its rest
		case size > most+escapeExtra*min(escapes, most/2):
			l.err = newError(api.CodePayloadTooLarge, "the line has more than %d bytes: make the job smaller, or publish the job outside a batch", most)
		case !partial:
			l.text = bytes.TrimSpace(bytes.Join(append(pieces, piece), nil))
		case !b.bodies.TryAcquire(int64(len(piece))):
			l.err = overloaded("the agent is handling too many large requests at the same time: publish this job again")
		default:
			pieces = append(pieces, bytes.Clone(piece))
			l.bodyBytes += int64(len(piece))
		}
		if !partial {
			unused := max(l.expandedBytes-int64(len(l.text)), 0)
			b.expanded.Release(unused)
			l.expandedBytes -= unused
			return err
		}
	}
}

// releaseLine gives back the memory that a line counts for.
func (b *batch) releaseLine(l *batchLine) {
	b.bodies.Release(l.bodyBytes)
	b.expanded.Release(l.expandedBytes)
}
