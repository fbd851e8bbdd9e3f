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

// maxDedicatedWaits is how many callers of Wait have a connection each. The others share one for each queue.
const maxDedicatedWaits = 16

// waits is the state of a client's calls of Wait.
type waits struct {
	mu        sync.Mutex
	dedicated int
	streams   map[string]*waitStream // by queue; each has a caller
	lastRef   uint64
}

// waitStream is one call of jobs/wait. It ends when its last caller leaves.
type waitStream struct {
	ctx  context.Context // its cause is why the stream has ended
	end  context.CancelCauseFunc
	wake chan struct{} // written when there is more to send; read by the request's body

	// Guarded by waits.mu.
	unsent  bytes.Buffer
	callers map[uint64]chan *api.JobWaited
}

// await is lookUp for a caller who may be one of thousands.
func (c *Client) await(ctx context.Context, queue string, ref JobRef, wait time.Duration) (*api.Job, error) {
	if c.waits.acquireDedicated() {
		defer c.waits.releaseDedicated()
		return c.lookUp(ctx, queue, ref, wait)
	}
	s, number, answer := c.joinWaitStream(queue, api.JobWait{Seq: ref.Seq, ID: ref.ID, Key: ref.Key, Wait: wait.String()})
	defer c.waits.leave(queue, s, number)
	select {
	case waited := <-answer:
		if waited.Error != nil {
			return nil, waited.Error
		}
		return waited.Job, nil
	case <-ctx.Done():
		return nil, c.transportError(ctx, ctx.Err())
	case <-s.ctx.Done():
	}
	err := context.Cause(s.ctx)
	if refusal, ok := errors.AsType[*api.Error](err); ok && (refusal.Code == api.CodeNotFound || refusal.Code == api.CodeMethodNotAllowed) {
		return c.lookUp(ctx, queue, ref, wait) // an older agent
	}
	return nil, err
}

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

// joinWaitStream sends a wait on the queue's stream, which it opens if there is none.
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

// leave cancels a wait that has no answer, and ends a stream that nobody needs.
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

func (s *waitStream) sendLocked(line api.JobWait) {
	_ = json.NewEncoder(&s.unsent).Encode(line) // cannot fail: numbers and strings
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// readWaits makes a stream's call, hands each answer to its caller, and returns why the call has ended.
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
			s.callers[waited.Ref] = nil // it keeps the stream open until it has taken the answer
		}
		c.waits.mu.Unlock()
	}
}

// waitBody is the body of a stream's request.
type waitBody struct {
	waits  *waits
	stream *waitStream
}

// Read implements io.Reader.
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
