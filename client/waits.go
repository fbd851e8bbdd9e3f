package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// maxDedicatedWaits is how many concurrent calls of Wait get their own connection. Further calls share one connection
// per queue.
const maxDedicatedWaits = 16

// waits tracks the connections that a client's concurrent calls of Wait use.
type waits struct {
	mu        sync.Mutex
	dedicated int
	streams   map[string]*waitStream // shared streams by queue; each has at least one caller
	lastRef   uint64
}

// waitStream is a streaming jobs/wait request that several calls of Wait share. It ends when its last caller leaves.
type waitStream struct {
	ctx  context.Context // its cause says why the stream ended
	end  context.CancelCauseFunc
	wake chan struct{} // sendLocked signals waitBody.Read that unsent has data

	// Guarded by waits.mu.
	unsent  bytes.Buffer
	callers map[uint64]chan *api.JobWaited
}

// await looks up a job, and waits up to wait for it to end. The first maxDedicatedWaits concurrent callers use their
// own connections. Further callers share the queue's stream, so that thousands of them can wait at once.
func (c *Client) await(ctx context.Context, queue string, ref JobRef, wait time.Duration) (job *api.Job, err error) {
	if c.waits.acquireDedicated() {
		defer c.waits.releaseDedicated()
		return c.lookUp(ctx, queue, ref, wait)
	}
	err = c.outlast(ctx, true, func() error {
		job, err = c.awaitShared(ctx, queue, ref, wait)
		return err
	})
	return job, err
}

// awaitShared is like await, but always uses the queue's stream.
func (c *Client) awaitShared(ctx context.Context, queue string, ref JobRef, wait time.Duration) (*api.Job, error) {
	s, number, answer := c.joinWaitStream(queue, api.JobWait{Seq: ref.Seq, ID: ref.ID, Key: ref.tenantFilter(), Wait: wait.String()})
	defer c.waits.leave(queue, s, number)
	select {
	case waited := <-answer:
		if waited.Error != nil {
			return nil, ref.explain(waited.Error)
		}
		return waited.Job, nil
	case <-ctx.Done():
		return nil, c.transportError(ctx, ctx.Err())
	case <-s.ctx.Done():
	}
	err := context.Cause(s.ctx)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeNotFound {
		return c.lookUp(ctx, queue, ref, wait) // the fake agent has no jobs/wait route
	}
	return nil, err
}

// acquireDedicated reserves one of the dedicated connections for Wait. It returns false if all of them are in use.
func (w *waits) acquireDedicated() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dedicated == maxDedicatedWaits {
		return false
	}
	w.dedicated++
	return true
}

func (w *waits) releaseDedicated() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dedicated--
}

// joinWaitStream sends line on the queue's shared stream, and opens the stream if necessary. It returns the stream, the
// reference number to pass to leave, and the channel that receives the response.
func (c *Client) joinWaitStream(queue string, line api.JobWait) (*waitStream, uint64, <-chan *api.JobWaited) {
	w := &c.waits
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.streams[queue]
	if s == nil || s.ctx.Err() != nil {
		s = &waitStream{wake: make(chan struct{}, 1), callers: map[uint64]chan *api.JobWaited{}}
		s.ctx, s.end = context.WithCancelCause(context.Background())
		w.streams[queue] = s
		go func() { s.end(c.readWaits(queue, s)) }()
	}
	w.lastRef++
	line.Ref = w.lastRef
	s.callers[line.Ref] = make(chan *api.JobWaited, 1)
	s.sendLocked(line)
	return s, line.Ref, s.callers[line.Ref]
}

// leave removes the caller with this reference number from a shared stream, and cancels its wait if no response has
// arrived. The last caller to leave closes the stream.
func (w *waits) leave(queue string, s *waitStream, number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.callers[number] != nil {
		s.sendLocked(api.JobWait{Ref: number, Cancel: true})
	}
	delete(s.callers, number)
	if len(s.callers) > 0 {
		return
	}
	s.end(nil)
	if w.streams[queue] == s {
		delete(w.streams, queue)
	}
}

// sendLocked appends line to the stream's request body. The caller must hold waits.mu.
func (s *waitStream) sendLocked(line api.JobWait) {
	_ = json.NewEncoder(&s.unsent).Encode(line) // cannot fail: the line has only plain values
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// readWaits sends the request of a shared stream, and passes each response to the caller that waits for it. It returns
// the error that ended the stream.
func (c *Client) readWaits(queue string, s *waitStream) error {
	res, err := c.stream(s.ctx, http.MethodPost, queuePath(queue)+"/jobs/wait", nil, waitBody{&c.waits, s})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	limited := &io.LimitedReader{R: res.Body}
	for answers := json.NewDecoder(limited); ; {
		limited.N = MaxAnswer
		waited := new(api.JobWaited)
		if err := answers.Decode(waited); err != nil {
			return c.transportError(s.ctx, err)
		}
		if waited.Job == nil && waited.Error == nil {
			return c.protocolError("the answer to wait %d is empty", waited.Ref)
		}
		c.waits.mu.Lock()
		if caller := s.callers[waited.Ref]; caller != nil {
			caller <- waited
			s.callers[waited.Ref] = nil // the entry keeps the stream open until the caller leaves
		}
		c.waits.mu.Unlock()
	}
}

// waitBody is the request body of a waitStream. It supplies the lines that callers of Wait add.
type waitBody struct {
	waits  *waits
	stream *waitStream
}

// Read blocks until there are lines to send. It returns io.EOF when the stream has ended.
func (l waitBody) Read(p []byte) (int, error) {
	for {
		l.waits.mu.Lock()
		n, _ := l.stream.unsent.Read(p)
		l.waits.mu.Unlock()
		if n > 0 {
			return n, nil
		}
		select {
		case <-l.stream.wake:
		case <-l.stream.ctx.Done():
			return 0, io.EOF
		}
	}
}
