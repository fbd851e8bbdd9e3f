package tracker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

const (
	// writeTimeout is how long the journal, and after it an ack, waits for the history. Both together stay well below the time
	// after which agents replace a silent leader.
	writeTimeout = 500 * time.Millisecond
	// retryDelay is the pause after a write that failed.
	retryDelay = time.Second
	// lateWriteTimeout is how long entries are tried after their term has ended.
	lateWriteTimeout = time.Minute
	// maxIdentifyTries is how often a message is asked for: a server that stands still for seconds must not cost a job its id.
	maxIdentifyTries = 3
	// maxUnwrittenBytes bounds the entries in memory while the history cannot be written, or not fast enough.
	maxUnwrittenBytes = 32 << 20
)

// recorder writes entries to the history in order, with one write under way. Entries are numbered from 1.
type recorder struct {
	pending    []history.Entry      // not under way
	inFlight   chan []history.Entry // gets what the write under way has not stored; nil if there is none
	size       int                  // of all unwritten entries
	recorded   uint64
	written    uint64
	gate       uint64 // the last entry that must be stored before the journal's next record; see [Tracker.Before]
	dropped    uint64 // found no room in memory, and have no number
	requested  uint64 // the last entry whose decision the journal has begun to write
	writing    bool   // a write is under way, or pauses after a failure
	pausing    bool   // the latter
	slow       bool   // somebody has given up waiting for that write
	failure    error  // of the last write
	waiters    []writeWaiter
	shrunkAt   time.Time     // when a publisher last had the history give up room
	minBatches atomic.Uint64 // see halveHistory; written off the loop
	timerSet   bool          // a timer for waiting runs
}

type writeWaiter struct {
	entry    uint64
	deadline time.Time
	then     func(written bool)
}

func (t *Tracker) record(e history.Entry) {
	r := &t.recorder
	switch {
	case t.q.Definition().History == nil:
	case r.size > maxUnwrittenBytes && (r.slow || r.failure != nil):
		r.dropped++
		t.Warn("the history cannot keep up: jobs end without an entry in it", "queue", t.name, "dropped", r.dropped)
	default:
		r.pending = append(r.pending, e)
		r.size += e.Size()
		r.recorded++
		if e.Job.State != api.JobRunning {
			r.gate = r.recorded
		}
	}
}

// Before starts to write the pending entries, and calls proceed when the journal may write all that was decided so far.
//
// The journal waits for ends and failures, because it forgets their details: a leader that died between the two writes would leave a
// finished job without its output. It does not wait for starts, so both writes run at the same time. That is safe because the delivery
// waits for both; see [Tracker.AfterStarts].
func (t *Tracker) Before(proceed func()) {
	proceed = t.ids.WriteMarks(writeTimeout, proceed)
	t.recorder.requested = t.recorder.recorded
	t.flush()
	t.whenWrittenOrSlow(t.recorder.gate, proceed)
}

var _ leader.StartRecorder = (*Tracker)(nil)

// AfterStarts returns a function that calls deliver once the history has the starts that were decided before AfterStarts was called.
// The function waits half a second at most, and not at all while the history is slow or failing.
func (t *Tracker) AfterStarts(deliver func()) func() {
	mark := t.recorder.recorded
	if t.recorder.written >= mark {
		return deliver
	}
	return func() { t.whenWrittenOrSlow(mark, deliver) }
}

// whenWrittenOrSlow is whenWritten for callers that go on in any case. Once one of them has timed out, the others do not wait for the
// same write.
func (t *Tracker) whenWrittenOrSlow(mark uint64, then func()) {
	if r := &t.recorder; r.written >= mark || r.slow {
		then()
		return
	}
	t.whenWritten(mark, func(bool) { then() })
}

// whenRecorded is whenWritten for all entries so far.
func (t *Tracker) whenRecorded(then func(written bool)) { t.whenWritten(t.recorder.recorded, then) }

// whenWritten calls then when the entries up to a number are stored, or when waiting for that is of no use.
func (t *Tracker) whenWritten(mark uint64, then func(written bool)) {
	r := &t.recorder
	if r.written >= mark || r.failure != nil {
		then(r.written >= mark)
		return
	}
	r.waiters = append(r.waiters, writeWaiter{mark, time.Now().Add(writeTimeout), then})
	t.armWaiterTimer()
	t.flush()
}

func (t *Tracker) armWaiterTimer() {
	r := &t.recorder
	if r.timerSet || len(r.waiters) == 0 {
		return
	}
	r.timerSet = true
	t.loop.After(time.Until(r.waiters[0].deadline), func() {
		r.timerSet = false
		t.releaseWaiters()
	})
}

func (t *Tracker) releaseWaiters() {
	r, now := &t.recorder, time.Now()
	var released []writeWaiter
	r.waiters = slices.DeleteFunc(r.waiters, func(w writeWaiter) bool {
		over := r.written >= w.entry || r.failure != nil || !now.Before(w.deadline)
		if over {
			released = append(released, w)
		}
		return over
	})
	for _, w := range released {
		r.slow = r.slow || r.written < w.entry
		w.then(r.written >= w.entry)
	}
	t.armWaiterTimer()
}

// flush starts to write the pending entries, unless a write is under way.
func (t *Tracker) flush() {
	r := &t.recorder
	if r.writing || len(r.pending) == 0 {
		return
	}
	const maxPreallocated = 1024
	entries, size, def := r.pending, r.size, *t.q.Definition()
	r.pending = make([]history.Entry, 0, min(len(entries), maxPreallocated))
	flight := make(chan []history.Entry, 1)
	r.writing, r.inFlight = true, flight
	go func() {
		n, err := t.write(t.loop.Ctx, &def, entries)
		flight <- entries[n:]
		t.loop.Post(func() {
			r.inFlight = nil
			r.written += uint64(n)
			r.size -= size
			t.finishWrite(entries[n:], err)
		})
	}()
}

// finishWrite ends a write. After an error, left has the entries that were not stored.
func (t *Tracker) finishWrite(unwritten []history.Entry, err error) {
	r := &t.recorder
	behind := r.slow || r.failure != nil // the journal went on without asking for later entries
	r.failure, r.slow = err, false
	if err == nil {
		r.writing = false
		t.releaseWaiters()
		if behind || len(r.waiters) > 0 || r.requested > r.written {
			t.flush()
		}
		return
	}
	t.Warn(unwritableWarning, "queue", t.name, "stream", t.history.Stream, "error", err)
	for i := range unwritten {
		r.size += unwritten[i].Size()
	}
	r.pending = append(unwritten, r.pending...)
	r.pausing = true
	t.releaseWaiters()
	t.loop.After(retryDelay, t.endPause)
}

func (t *Tracker) endPause() {
	if r := &t.recorder; r.pausing {
		r.pausing, r.writing = false, false
		t.flush()
	}
}

// Drain tries once more to write the entries that the journal has not waited for, because they would end with the process. It calls then
// when they are stored, or within half a second.
func (t *Tracker) Drain(then func()) {
	t.recorder.failure, t.recorder.slow = nil, false
	t.endPause()
	t.whenRecorded(func(bool) { then() })
}

// writeAfterTerm writes the entries of a term that has ended. The journal may have gone on without them, and the next leader cannot make them
// again. It runs off the loop.
func (t *Tracker) writeAfterTerm(def config.Queue, flight <-chan []history.Entry, entries []history.Entry) {
	ctx, cancel := context.WithTimeout(t.Life, lateWriteTimeout)
	defer cancel()
	if flight != nil {
		entries = slices.Concat(<-flight, entries)
	}
	for len(entries) > 0 && ctx.Err() == nil {
		n, err := t.write(ctx, &def, entries)
		if entries = entries[n:]; err != nil {
			select {
			case <-time.After(retryDelay):
			case <-ctx.Done():
			}
		}
	}
}

const unwritableWarning = `the history cannot be written: jobs still run. However, an ack that includes an output gets the status "unavailable"`

// Warning says why the history cannot be written, and why due jobs cannot enter the queue; "" if both can.
func (t *Tracker) Warning() string {
	var all []string
	if t.recorder.failure != nil {
		all = append(all, unwritableWarning+": "+t.recorder.failure.Error())
	}
	if stalled := t.Delays.Stalled(t.name); stalled != "" {
		all = append(all, stalled)
	}
	return strings.Join(all, "; ")
}

// maxJobBytes is the most bytes of jobs in a batch, or in a result. Both travel in base64, beside other things.
func (t *Tracker) maxJobBytes() int { return int(min(t.Wire.MaxPayload()/2, maxUnwrittenBytes)) }

// write stores entries, and returns how many are done with. It runs off the loop.
func (t *Tracker) write(ctx context.Context, def *config.Queue, entries []history.Entry) (n int, err error) {
	if def.History == nil { // switched off since
		return len(entries), nil
	}
	t.identifyJobs(ctx, def, entries)
	for n < len(entries) {
		batch := history.Pack(t.term.Number, entries[n:], t.maxJobBytes())
		seq, err := t.storeBatch(ctx, batch)
		if errors.Is(err, wire.ErrStoreFull) && t.halveHistory() == nil {
			seq, err = t.storeBatch(ctx, batch)
		}
		if err != nil {
			return n, err
		}
		t.loop.Post(func() { t.history.Written(seq, batch.Contents) })
		n += len(batch.Summaries)
	}
	return n, nil
}

// readMessage reads a message of the queue, or returns nil if there is none. It also works after the term has ended.
func (t *Tracker) readMessage(ctx context.Context, seq uint64) (*queue.Message, error) {
	s, err := t.Wire.Read(ctx, t.Names.Stream(t.name), wire.Look{Seq: seq})
	if s == nil {
		return nil, err
	}
	return t.Parse(s), nil
}

// identifyJobs reads the ids of ended jobs whose messages this leader never had. They are still stored, because the journal waits.
// An entry whose message cannot be read is found by its sequence only.
func (t *Tracker) identifyJobs(ctx context.Context, def *config.Queue, entries []history.Entry) {
	var reads errgroup.Group
	reads.SetLimit(follow.ReadsAtATime)
	for i := range entries {
		if job := &entries[i].Job; job.State.Ended() && job.EnqueuedAt.IsZero() {
			reads.Go(func() error {
				m, err := t.readMessage(ctx, job.Seq)
				for try := 1; err != nil && try < maxIdentifyTries && ctx.Err() == nil; try++ {
					m, err = t.readMessage(ctx, job.Seq)
				}
				if m != nil {
					fillFromMessage(def, job, m)
				}
				return err
			})
		}
	}
	if err := reads.Wait(); err != nil && ctx.Err() == nil {
		t.Warn("a job enters the history without its id", "queue", t.name, "error", err)
	}
}

// storeBatch writes one batch. It does not queue behind this agent's publishes, because the journal waits for it.
func (t *Tracker) storeBatch(ctx context.Context, b history.Batch) (seq uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.Wait(int64(len(b.Body))))
	defer cancel()
	m := &nats.Msg{Subject: t.Names.HistorySubject(t.name), Header: nats.Header{history.Header: {b.String()}}, Data: b.Body}
	answer, err := wire.Permitted(ctx, t.Wire, m.Subject, func(ctx context.Context) (*nats.Msg, error) {
		return t.Wire.NC.RequestMsgWithContext(ctx, m)
	})
	if errors.Is(err, nats.ErrNoResponders) {
		return 0, errNoHistory
	}
	if err != nil {
		return 0, wire.Translate(err)
	}
	ack, err := wire.ParseAck(answer)
	return ack.Sequence, err
}

var errNoHistory = errors.New("the history's stream is missing or has no leader: run fairlead setup if this continues")

// freeHistorySpace halves the history for a publisher that a full store has refused, unless that has just happened.
func (t *Tracker) freeHistorySpace() {
	if t.q.Definition().History == nil || time.Since(t.recorder.shrunkAt) < retryDelay {
		return
	}
	t.recorder.shrunkAt = time.Now()
	go func() {
		if err := t.halveHistory(); err != nil {
			t.Warn("the store is full, and the history cannot be trimmed to make room", "queue", t.name, "error", err)
		}
	}()
}

// halveHistory makes room in a full store, which the queue needs more than its history does. The batches that the first time spares
// set a floor for the term: if another stream takes the room, giving up more would not help.
func (t *Tracker) halveHistory() error {
	info, err := t.Wire.Info(t.loop.Ctx, t.history.Stream, "", 0)
	if err != nil {
		return err
	}
	have, minBatches := info.State.Messages, &t.recorder.minBatches
	minBatches.CompareAndSwap(0, have/2)
	keep := max(have/2, minBatches.Load())
	if keep >= have {
		return nil
	}
	t.Warn("JetStream's store is full: dropping the older half of the history", "queue", t.name)
	_, err = t.Wire.Purge(t.loop.Ctx, t.history.Stream, info.State.FirstSeq+have-keep, "")
	return err
}
