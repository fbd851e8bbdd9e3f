package tracker

import (
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// maxInputBytes limits three uses of memory, each by itself: the inputs of running jobs, the inputs that one write reads
// from the queue's stream, and the unwritten entries beside which a slow history still takes inputs.
const maxInputBytes = 16 << 20

// runningInputs holds the inputs of the jobs that this leader has started, so that their ends need no read. The zero value
// is empty.
type runningInputs struct {
	bySeq map[uint64]runningInput
	size  int
}

type runningInput struct {
	input   *history.Input
	message *queue.Message // set instead of input if the job started while its payload was still being read
	size    int
}

// hold keeps the input of a job that starts, if the queue keeps payloads up to a positive limit and there is room. m may be nil.
func (r *runningInputs) hold(m *queue.Message, limit int64) {
	if m == nil || limit == 0 {
		return
	}
	r.forget(m.Seq)
	held := runningInput{input: inputOfMessage(m, limit)}
	if held.size = held.input.Size(); held.input == nil {
		held.message, held.size = m, m.Size
	}
	if r.size+held.size > maxInputBytes {
		return
	}
	if r.bySeq == nil {
		r.bySeq = map[uint64]runningInput{}
	}
	r.bySeq[m.Seq] = held
	r.size += held.size
}

// of returns the input of a running job, or nil if it has to be read or the limit is 0.
func (r *runningInputs) of(seq uint64, limit int64) *history.Input {
	switch held := r.bySeq[seq]; {
	case limit == 0:
		return nil
	case held.message != nil:
		return inputOfMessage(held.message, limit)
	default:
		return held.input
	}
}

func (r *runningInputs) forget(seq uint64) {
	r.size -= r.bySeq[seq].size
	delete(r.bySeq, seq)
}

// inputOfMessage returns nil if the leader does not have the message's payload.
func inputOfMessage(m *queue.Message, limit int64) *history.Input {
	stored, ok := m.Content.(*nats.Msg)
	if !ok {
		return nil
	}
	return inputOf(stored.Header, stored.Data, limit)
}

// inputOf returns what the history keeps of a message, given history.max_payload.
func inputOf(h nats.Header, data []byte, limit int64) *history.Input {
	size := int64(len(data))
	if f := headers.ReadOwn(h); f.Compressed {
		size = max(size, f.Size)
	}
	if size > limit {
		return &history.Input{Omitted: history.TooLarge, Bytes: int(size), RerunOf: headers.RerunMark(h)}
	}
	return &history.Input{Header: headers.Copy(h), Data: data, RerunOf: headers.RerunMark(h)}
}

// markOf returns what the history keeps of the input of a job that has ended without being done: only the mark of a copy, so
// that a resumed rerun does not make that copy again. It returns nil for any other job.
func markOf(rerunOf string) *history.Input {
	if rerunOf == "" {
		return nil
	}
	return &history.Input{Omitted: history.NotRecorded, RerunOf: rerunOf}
}

// planInput decides where the input of a new entry comes from. While the history is slow or failing, inputs must not take the
// room of entries in the buffer.
func (t *Tracker) planInput(e *history.Entry) {
	switch r := &t.recorder; {
	case t.q.Definition().KeptPayload() == 0:
		e.Input, e.NeedsInput = nil, false
	case e.State != api.JobDone:
	case r.size > maxInputBytes && (r.slow || r.failure != nil):
		e.Input = e.Input.Omit(history.NoMemory)
	case e.Input == nil:
		e.NeedsInput = true
	}
}

// inputReads turns the messages that one write has read into inputs. It is safe for concurrent use.
type inputReads struct {
	limit int64 // history.max_payload
	size  atomic.Int64
}

// fill sets the entry's input from its message, which is nil if it could not be read.
func (r *inputReads) fill(e *history.Entry, m *wire.Stored) {
	if !e.NeedsInput || r.limit == 0 {
		return
	}
	if e.State != api.JobDone {
		if m != nil {
			e.Input, e.NeedsInput = markOf(headers.RerunMark(m.Header)), false
		}
		return
	}
	if m == nil { // NeedsInput stays set, so a write that fails tries again
		e.Input = &history.Input{Omitted: history.Unreadable}
		return
	}
	e.Input, e.NeedsInput = inputOf(m.Header, m.Data, r.limit), false
	if e.Input.Omitted == "" && r.size.Add(int64(e.Input.Size())) > maxInputBytes {
		e.Input = e.Input.Omit(history.NoMemory)
	}
}

// readInput answers a query for the input of the done job s.Seq. The result has no job if the history lacks it, or if its
// tenant was erased. The job has only what identifies it, because the input can fill the result.
func (s *search) readInput() (Result, error) {
	job, err := s.readEnded(s.Seq)
	found := []*Found{foundEnded(job)}
	if err == nil {
		err = s.hideErased(found)
	}
	if err != nil || found[0] == nil {
		return Result{}, err
	}
	input, err := s.findInput(s.Seq)
	return Result{Found: []Found{{Job: api.Job{Seq: job.Seq, EnqueuedAt: job.EnqueuedAt}, Input: input}}}, err
}

// findInput returns what the history keeps of the input of the done job seq. The result is never nil.
func (s *search) findInput(seq uint64) (*history.Input, error) {
	ends, err := s.queryCatalog(func() []uint64 { return s.catalog.Ends(seq) })
	input := &history.Input{Omitted: history.NotRecorded}
	// The newest entry may be that of a repeated ack, written after the job's message was deleted.
	for i := 0; err == nil && i < len(ends) && input.Omitted != ""; i++ {
		var batch *wire.Stored
		if batch, err = s.readBatch(ends[i]); batch == nil {
			continue
		}
		var e *history.Entry
		if e, err = history.UnpackEntry(batch.Data, ends[i]); err == nil && e.Input != nil {
			input = e.Input
		}
	}
	return input, err
}
