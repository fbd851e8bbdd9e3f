package socket

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// maxWaitLine limits the length of a line in a jobs/wait request. It is enough for the longest id with every byte
// escaped.
const maxWaitLine = 32 << 10

// waitStream holds the state of a request to jobs/wait, in which a client waits for many jobs to end on one connection.
// Each line of the request body names one job. The request's goroutine reads the lines, and callbacks from the agent
// write the results.
type waitStream struct {
	*exchange
	ctx       context.Context // ends when the client disconnects or the server stops
	cancel    context.CancelFunc
	pending   sync.WaitGroup
	writeMu   sync.Mutex // serializes writes; held during I/O, which the write timeout bounds
	cancelsMu sync.Mutex // guards cancels
	// cancels holds the cancel function of each pending wait, by the ref that the client gave it.
	cancels map[uint64]context.CancelFunc
}

// handleWaitForJobs reads one job reference from each line of the request body, and writes a result line when that job
// ends. Results can come in any order, and are written while the body is still being read.
func (x *exchange) handleWaitForJobs() (any, error) {
	if err := x.authorizeLookup(); err != nil {
		return nil, err
	}
	if _, err := x.admitReader(); err != nil {
		return nil, err
	}
	if err := x.rc.EnableFullDuplex(); err != nil {
		return nil, err
	}
	// Read the first byte before writing the response header, so that a client that waits for "100 Continue" gets it.
	in := bufio.NewReader(x.r.Body)
	x.extendReadDeadline()
	if _, err := in.Peek(1); err != nil && !errors.Is(err, io.EOF) {
		return nil, x.bodyError(err)
	}
	x.finishBody() // from now on, the client may stay silent
	x.w.Header()["Connection"] = []string{"close"}
	x.writeHeader(http.StatusOK, api.TypeNDJSON, -1)
	_ = x.rc.Flush()

	s := &waitStream{exchange: x, cancels: map[uint64]context.CancelFunc{}}
	s.ctx, s.cancel = context.WithCancel(x.r.Context())
	defer s.cancel()
	defer context.AfterFunc(x.stopping, s.cancel)()
	c := x.conn()
	defer context.AfterFunc(s.ctx, func() {
		if c.Conn != nil {
			_ = c.SetReadDeadline(time.Now())
		}
	})()
	s.readLines(in)
	s.pending.Wait()
	return nil, nil
}

func (s *waitStream) readLines(in io.Reader) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxWaitLine)
	for lines.Scan() && s.ctx.Err() == nil {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		var w api.JobWait
		if err := decodeStrict(lines.Bytes(), &w); err != nil {
			s.writeResult(&w, nil, badRequest(`the line cannot be read (%s): send {"ref":1,"seq":17,"wait":"30s"}`, err.Error()))
		} else if err := s.handleLine(&w); err != nil {
			s.writeResult(&w, nil, err)
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		s.writeResult(&api.JobWait{}, nil, badRequest("a line has more than %d bytes, so the agent does not read the rest of the request", maxWaitLine))
	} else if lines.Err() != nil {
		s.cancel()
	}
}

// handleLine starts waiting for the job that one request line names. If w.Cancel is set, it instead cancels the wait
// that an earlier line with the same w.Ref started.
func (s *waitStream) handleLine(w *api.JobWait) error {
	s.cancelsMu.Lock()
	cancel := s.cancels[w.Ref]
	s.cancelsMu.Unlock()
	if w.Cancel {
		if cancel != nil {
			cancel()
		}
		return nil
	}
	wait, err := parse.Duration(cmp.Or(w.Wait, "0s"))
	switch {
	case err != nil || wait < 0 || wait > maxWait:
		return badRequest("the wait field %.32q is not valid%s: use a duration such as 30s, and at most %v", w.Wait, parse.Detail(err), maxWait)
	case (w.ID == "") == (w.Seq == 0) || w.Seq > 0 && w.Key != nil:
		return badRequest(`the line must name one job: give "seq", or give "id" and "key"`)
	case cancel != nil:
		return badRequest("an earlier line with ref %d is still waiting for its job: give each line a different ref", w.Ref)
	}
	if err := checkFilter(&w.ID, w.Key); err != nil {
		return err
	}
	release, ok := s.admitWait(s.ctx, s.waitLines, w)
	if !ok {
		return overloaded("this tenant has its share of the %d waits at this agent (fair_share.storage): try again", s.limits.waits)
	}
	if !s.waits.TryAcquire(1) {
		release()
		return overloaded("%d callers are already waiting for jobs at this agent: try again", s.limits.waits)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	s.cancelsMu.Lock()
	s.cancels[w.Ref] = cancel
	s.cancelsMu.Unlock()
	s.pending.Add(1)
	s.Admin.FollowJob(ctx, s.queue, w, wait, func(job *api.Job, err error) {
		defer s.pending.Done()
		defer s.waits.Release(1)
		defer release()
		defer cancel()
		s.cancelsMu.Lock()
		delete(s.cancels, w.Ref)
		s.cancelsMu.Unlock()
		if ctx.Err() == nil || s.ctx.Err() != nil { // a cancelled wait gets no result
			s.writeResult(w, job, err)
		}
	})
	return nil
}

// findAgain looks up the current state of the job that w identifies, without waiting for the job to end.
func (s *waitStream) findAgain(w *api.JobWait) (job *api.Job, err error) {
	done := make(chan struct{})
	s.Admin.FollowJob(s.ctx, s.queue, w, 0, func(found *api.Job, foundErr error) {
		job, err = found, foundErr
		close(done)
	})
	<-done
	return job, err
}

// writeResult writes the response line for a job that the client was waiting for. If too many bytes of results are
// already queued for writing, it discards the given job to save memory, and looks the job up again when its turn to
// write comes.
func (s *waitStream) writeResult(w *api.JobWait, job *api.Job, err error) {
	// An ended job without history is never dropped: it could not be found again, and it has no output anyway.
	again := false
	if size := variableSize(job); s.unread.TryAcquire(size) {
		defer s.unread.Release(size)
	} else if again = s.queue.History != nil || !job.State.Ended(); again {
		job = nil
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if again {
		job, err = s.findAgain(w)
	}
	waited := api.JobWaited{Ref: w.Ref, Job: withoutArguments(job)}
	if err != nil {
		waited.Error = s.toAPIError(err)
		waited.Status = waited.Error.Code.HTTPStatus()
	}
	var line encoder
	line.writeValue("", &waited)
	line.WriteByte('\n')
	if _, err := s.w.Write(line.Bytes()); err != nil || s.rc.Flush() != nil {
		s.cancel()
	}
}

// variableSize returns the total bytes of a job's output and error texts, which are the parts that can be large.
func variableSize(job *api.Job) (size int64) {
	if job == nil {
		return 0
	}
	for _, attempt := range job.Attempts {
		size += int64(len(attempt.Error))
	}
	return size + int64(len(job.Output))
}
