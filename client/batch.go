package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/fairlead/fairlead/agent/api"
)

// BatchLine is the result of one line of a batch.
type BatchLine struct {
	Line   int // in what was read, from 1; blank lines count, but have no result
	Result api.BatchResult
}

// PublishBatch sends lines, NDJSON with one api.BatchMessage each, and calls each for every line in order, while later
// lines are still being sent: memory stays flat however many there are. It returns when all were answered, or at the
// first error of the agent as a whole, of lines or of each. A line that failed alone is no error: its Result has it.
//
// After ErrConnectionLost, the error says from which line on the outcome is unknown. PublishBatch may return while a
// Read of lines is still under way; what that reads is not sent.
func (c *Client) PublishBatch(ctx context.Context, queue string, lines io.Reader, each func(BatchLine) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body := &batchBody{in: lines, line: 1}
	res, err := c.stream(ctx, http.MethodPost, queuePath(queue)+"/batch", nil, body)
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

// readBatchResult reads one line of the answer, and the usual one without reflection.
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

// batchBody is the body of a batch: the input as it is. It notes which lines wait for a result.
type batchBody struct {
	in io.Reader

	mu       sync.Mutex
	line     int   // the one that is read, from 1
	nonBlank bool  // it has more than spaces: the agent will answer it
	pending  []int // lines that were read and not answered, oldest first
	err      error // why no more is read: io.EOF at the end
}

// Read implements io.Reader.
func (f *batchBody) Read(p []byte) (int, error) {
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

// popPending takes the oldest line that waits for a result.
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

// annotateError adds to err from which line on the outcome is unknown, and puts an error of the input first: it is the cause.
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

// finished reports whether all was read and answered.
func (f *batchBody) finished() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.pending) == 0 && errors.Is(f.err, io.EOF)
}
