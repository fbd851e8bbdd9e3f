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
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/textfile"
	"github.com/fairlead/fairlead/internal/broker"
)

const (
	// lineOverhead is how many bytes a batch line may use for its metadata. A line may also use twice the payload
	// limit, which allows for escapes and base64.
	lineOverhead = 128 << 10
	// escapeExtra is the extra allowance for each \u escape. A line may use two bytes for each byte of payload, but
	// such an escape takes six.
	escapeExtra = 4
	// maxBatchBytes limits the total size of a batch's lines that are being stored at one time. A single larger line is
	// still admitted.
	maxBatchBytes = 8 << 20
	// maxUnansweredLines is how many lines the server reads ahead of the results that the client has read. It is large
	// because many clients send the whole batch before they read the response.
	maxUnansweredLines = 1 << 16
)

// batch holds the state of one batch publish request, whose body has one job on each line.
type batch struct {
	*exchange
	inFlightBytes *semaphore.Weighted // limits the bytes being stored
	window        *window             // limits the lines being stored
	lines         chan *batchLine     // sent by readLines, received by writeResults
	token         string              // of the delivery that the request names, or ""

	compressed bool // the body is decompressed while it is read
	sawLine    bool // at least one line has been parsed
	isArray    bool // the first line opened a JSON array
}

// handleBatch publishes one job for each line of the request body. It streams the results back in the same order, while
// it is still reading.
//
//	readLines (this goroutine) --batchLine--> writeResults
//	                           \--> Agent.PublishAsync, in line order; its callback sets the line's result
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
	// Read the first byte before writing the response header. A client that waits for "100 Continue" gets it only when
	// the body is read.
	body := bufio.NewReaderSize(deadlineReader{x}, bodyChunk)
	if _, err := body.Peek(1); err != nil && !errors.Is(err, io.EOF) {
		return nil, x.bodyError(err)
	}
	x.writeHeader(http.StatusOK, api.TypeNDJSON, -1)
	ahead := int64(maxUnansweredLines)
	if x.r.ContentLength >= 0 {
		ahead = min(ahead, x.r.ContentLength/2) // a line takes at least two bytes
	}
	b := &batch{exchange: x, compressed: packed, inFlightBytes: semaphore.NewWeighted(maxBatchBytes), window: newWindow(), lines: make(chan *batchLine, ahead)}
	b.token = x.takeDelivery()
	ctx, cancel := context.WithCancel(x.workCtx)
	defer cancel()
	var writeErr error
	var writer sync.WaitGroup
	writer.Go(func() { writeErr = b.writeResults(cancel) })
	err := b.readLines(ctx, body)
	close(b.lines)
	writer.Wait()
	if err = errors.Join(err, writeErr); err != nil {
		x.Logger.Debug("a batch was interrupted", "queue", x.queue.Name, "error", err)
		panic(http.ErrAbortHandler) // the client sees a truncated response
	}
	return nil, nil
}

// readLines reads the batch line by line, and starts each line's publish in order. It returns nil at the end of the
// body, or the error that interrupted the batch.
func (b *batch) readLines(ctx context.Context, body *bufio.Reader) error {
	in := bufio.NewReaderSize(textfile.Reader(body), bodyChunk)
	for {
		l := &batchLine{done: make(chan struct{})}
		readErr := b.readLine(ctx, l, in)
		if readErr != nil && !errors.Is(readErr, io.EOF) {
			b.releaseLine(l)
			return b.bodyError(readErr)
		}
		if len(l.text) > 0 || l.err != nil {
			p := b.parse(l)
			p.More = readErr == nil && (hasBufferedLine(in) || hasBufferedLine(body))
			if err := b.waitForCapacity(ctx, l, &p); err != nil {
				b.releaseLine(l)
				return err
			}
			b.lines <- l
			b.publish(l, &p)
		} else {
			b.releaseLine(l) // the line is blank
		}
		if readErr != nil {
			b.finishBody()
			return nil
		}
	}
}

// hasBufferedLine reports whether the beginning of another line has already arrived. It does not block.
func hasBufferedLine(in *bufio.Reader) bool {
	buffered, _ := in.Peek(in.Buffered()) // cannot fail: these bytes have been read
	return len(bytes.TrimLeft(buffered, " \t\r\n")) > 0
}

// parse converts one line of a batch into a job to publish. If the line is invalid, parse sets l.err instead.
func (b *batch) parse(l *batchLine) broker.Publication {
	if q, ok := b.Agent.Definition(b.queue.Name); ok { // refresh it: a batch can run for days
		*b.queue = q
	}
	b.isArray = b.isArray || !b.sawLine && parse.OpensArray(l.text)
	b.sawLine = true
	// Reject every line of an array. Otherwise the last element, which has no trailing comma, would be stored alone.
	if b.isArray {
		l.err = badRequest("the batch cannot be read: %v", parse.ErrArray)
	}
	if l.err != nil {
		return broker.Publication{}
	}
	d, err := parseLine(b.queue, l.text, b.payloadLimit())
	if err != nil {
		l.err = b.toAPIError(err)
		return broker.Publication{}
	}
	b.warnMissingKey(&d.Publication)
	b.warnMissingLevel(d)
	b.markFollowUp(&d.Publication, b.token) // the batch can outlast the delivery
	return d.Publication
}

// waitForCapacity blocks until the batch has room to publish one more line. A batch limits both the bytes and the
// number of its lines in flight. If waitForCapacity returns an error, the batch ends.
func (b *batch) waitForCapacity(ctx context.Context, l *batchLine, p *broker.Publication) (err error) {
	l.size = min(int64(len(l.text)), maxBatchBytes)
	if err = b.inFlightBytes.Acquire(ctx, l.size); err == nil {
		grouped := p.NeedsOneWrite() && b.Agent.SharesSyncs(b.queue.Name)
		l.ticket, err = b.window.enter(ctx, grouped)
	}
	return err
}

// publish starts storing the line's job asynchronously. When the result arrives, it releases the line's resources and
// closes l.done. An invalid line completes at once with its error.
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

// writeResults writes the result of each line to the response, in line order. After a write error, it calls the cancel
// function. It still drains b.lines, so that the goroutine that reads the request does not block.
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
			flush() // send the finished results before blocking
			<-l.done
		}
		if l.err != nil {
			err = encoder.Encode(api.ErrorBody{Error: l.err})
		} else if l.receipt.Seq > 0 && !l.receipt.Duplicate { // the common case, without reflection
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

// batchLine is one line of a batch request, together with its memory reservations and the result of its publish.
type batchLine struct {
	text          []byte
	bodyBytes     int64 // reserved from Server.bodies
	expandedBytes int64 // reserved from Server.expanded
	size          int64 // reserved from batch.inFlightBytes
	ticket        ticket

	done    chan struct{} // closed once receipt and err are set
	receipt broker.Receipt
	err     *api.Error
}

// readLine reads the next line of the batch into l.text, and trims its white space. It checks the size while the line
// arrives, before the line is assembled or parsed.
//
// The returned error is always a read error, including the io.EOF that comes with the last line. A problem with the
// line itself, such as its size, goes into l.err, and the next line can still be read.
func (b *batch) readLine(ctx context.Context, l *batchLine, in *bufio.Reader) error {
	var pieces [][]byte
	size, escapes, most := 0, 0, int(2*b.payloadLimit())+lineOverhead
	for {
		piece, err := in.ReadSlice('\n')
		partial := errors.Is(err, bufio.ErrBufferFull) // a line that fits the buffer reserves no memory
		size += len(piece)
		escapes += bytes.Count(piece, []byte(`\u`))
		if partial && b.compressed && size == len(piece) {
			// A few compressed bytes can expand to the longest line, so reserve the maximum at once. Reserving piece by
			// piece could deadlock two lines.
			l.expandedBytes, l.err = b.expanded.acquire(ctx, int64(most+escapeExtra*(most/2)))
		}
		switch {
		case l.err != nil: // discard the rest of the line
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

// releaseLine releases the memory that was reserved for a line.
func (b *batch) releaseLine(l *batchLine) {
	b.bodies.Release(l.bodyBytes)
	b.expanded.Release(l.expandedBytes)
}
