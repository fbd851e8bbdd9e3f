package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

// BatchLine is the result of publishing one input line with [Client.PublishBatch].
type BatchLine struct {
	Line   int // the input line's number, from 1; blank lines count, but have no result
	Result api.BatchResult
}

// PublishBatch publishes a stream of jobs to queue. lines is NDJSON with one api.BatchMessage per line. The callback
// each receives the result of every line in order, while later lines are still being sent, so memory use is constant.
//
// PublishBatch returns when all lines have a result. It returns early with an error if the whole request fails, if
// reading lines fails, or if the callback returns an error. The failure of a single job appears only in that line's
// Result.
//
// After ErrConnectionLost, the error names the first line whose outcome is unknown. PublishBatch may return while a
// Read of lines is still in progress. The data from that Read is not sent.
func (c *Client) PublishBatch(ctx context.Context, queue string, lines io.Reader, each func(BatchLine) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	res, body, err := c.openBatch(ctx, queue, lines)
	if err != nil {
		return body.annotateError(err)
	}
	defer res.Body.Close()
	results := bufio.NewScanner(res.Body)
	results.Buffer(make([]byte, 0, 64<<10), maxLine)
	for results.Scan() {
		if len(bytes.TrimSpace(results.Bytes())) == 0 {
			continue
		}
		line, ok := body.popPending()
		if !ok {
			return c.protocolError("more results than lines")
		}
		got := BatchLine{Line: line}
		if got.Result, err = readBatchResult(results.Bytes()); err != nil {
			return body.annotateError(c.protocolError("result of line %d: %w", line, err))
		}
		if err := each(got); err != nil {
			return err
		}
	}
	if err := results.Err(); err != nil {
		return body.annotateError(c.transportError(ctx, err))
	}
	if !body.finished() {
		return body.annotateError(c.protocolError("the answer ended early"))
	}
	return nil
}

// openBatch starts the request of a batch. The input cannot be read twice, so a running job repeats the request only if
// none of it was read. Its batch therefore sends no line until the agent has begun to serve the request.
func (c *Client) openBatch(ctx context.Context, queue string, lines io.Reader) (res *http.Response, body *batchBody, err error) {
	header := deliveryHeader(ctx)
	if header != nil {
		header.Set("Expect", "100-continue")
	}
	var final error
	err = c.outlast(ctx, true, func() error {
		body = &batchBody{in: lines, line: 1}
		res, err = c.stream(ctx, http.MethodPost, queuePath(queue)+"/batch", header, body) //nolint:bodyclose // the caller closes it
		if err != nil && !body.withdraw() {
			final = err
			return nil
		}
		return err
	})
	return res, body, cmp.Or(final, err)
}

// writeBatchLine writes m as one line of a batch. The line's fields have the names and values of the headers of a publish.
func (m *Message) writeBatchLine(w io.Writer) error {
	header, err := m.header()
	if err != nil {
		return err
	}
	// A line has these two as plain text.
	header.Set(api.HeaderKey, m.Key)
	header.Set(api.HeaderLock, m.Lock)
	line := map[string]any{"data_base64": m.Data, "headers": m.Headers}
	for name := range header {
		field := strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(name), "fairlead-"), "-", "_")
		switch value := header.Get(name); {
		case !utf8.ValidString(value): // JSON would change it
			return &api.Error{Code: api.CodeInvalidHeader, Message: name + " is not valid UTF-8"}
		case value == "" || strings.HasPrefix(field, "header_") || field == "traceparent" || field == "tracestate":
		case field == "lock_limit":
			line[field] = m.LockLimit
		default:
			line[field] = value
		}
	}
	return json.NewEncoder(w).Encode(line)
}

// readBatchResult parses one line of a batch response. It has a fast path without reflection for a job that was stored
// normally.
func readBatchResult(line []byte) (api.BatchResult, error) {
	rest, opens := bytes.CutPrefix(line, []byte(`{"seq":`))
	if digits, closes := bytes.CutSuffix(rest, []byte(`,"duplicate":false}`)); opens && closes {
		if seq, err := strconv.ParseUint(string(digits), 10, 64); err == nil {
			return api.BatchResult{Seq: seq}, nil
		}
	}
	var result api.BatchResult
	err := json.Unmarshal(line, &result)
	return result, err
}

// batchBody is the request body of PublishBatch. It passes the input through unchanged, and tracks the numbers of the
// lines that have no result yet.
type batchBody struct {
	in io.Reader

	claimed atomic.Int32 // by whichever comes first: claimedByRead or claimedByWithdraw

	mu       sync.Mutex
	line     int   // the number of the current line, from 1
	nonBlank bool  // the current line is not blank, so it will get a result
	pending  []int // the lines that were read and have no result, oldest first
	err      error // the error of the last Read; io.EOF at the end
}

// The values of batchBody.claimed.
const (
	claimedByRead = 1 + iota
	claimedByWithdraw
)

// withdraw reports whether the input is untouched. If so, it stays untouched, even if the failed request still reads.
func (f *batchBody) withdraw() bool { return f.claimed.CompareAndSwap(0, claimedByWithdraw) }

// Read reads from the input, and records each non-blank line as pending.
func (f *batchBody) Read(p []byte) (int, error) {
	if f.claimed.CompareAndSwap(0, claimedByRead); f.claimed.Load() != claimedByRead {
		return 0, io.ErrClosedPipe
	}
	n, err := f.in.Read(p)
	f.mu.Lock()
	defer f.mu.Unlock()
	for piece := range bytes.Lines(p[:n]) {
		if !f.nonBlank && len(bytes.TrimSpace(piece)) > 0 {
			f.nonBlank = true
			f.pending = append(f.pending, f.line)
		}
		if piece[len(piece)-1] == '\n' {
			f.line++
			f.nonBlank = false
		}
	}
	f.err = err
	return n, err
}

// popPending removes and returns the number of the oldest line that has no result yet. It returns false if there is
// none.
func (f *batchBody) popPending() (int, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.pending) == 0 {
		return 0, false
	}
	line := f.pending[0]
	f.pending = f.pending[1:]
	return line, true
}

// annotateError returns the error to report for a failed batch. If reading the input failed, it returns that error,
// because it is the cause of err. If the connection was lost, it adds the first line whose outcome is unknown.
func (f *batchBody) annotateError(err error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil && !errors.Is(f.err, io.EOF) {
		return fmt.Errorf("client: batch: line %d: %w", f.line, f.err)
	}
	if len(f.pending) > 0 && errors.Is(err, ErrConnectionLost) {
		return fmt.Errorf("%w; from line %d on, the jobs may or may not have been stored", err, f.pending[0])
	}
	return err
}

// finished reports whether the input has been read to its end and every line has a result.
func (f *batchBody) finished() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.pending) == 0 && errors.Is(f.err, io.EOF)
}
