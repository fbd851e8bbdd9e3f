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
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
)

const (
	// writeTimeout is how long the journal, or the delivery of a job, waits for a history write. An ack with an output
	// can wait as long again after the journal. The sum stays well below the time after which agents replace an
	// unresponsive leader.
	writeTimeout = 500 * time.Millisecond
	// retryDelay is the pause after a failed history write.
	retryDelay = time.Second
	// lateWriteTimeout is how long an agent keeps trying to write history entries after its term as leader has ended.
	lateWriteTimeout = time.Minute
	// maxIdentifyTries is how often the tracker tries to read an ended job's message. Retrying keeps the job's id from
	// being lost when the server stalls for a few seconds.
	maxIdentifyTries = 3
	// maxUnwrittenBytes limits the memory for unwritten entries while the history is failing or slow. Further entries
	// are dropped.
	maxUnwrittenBytes = 32 << 20
)

// recorder buffers history entries, and writes them in order, with at most one write in flight. Entries are numbered
// from 1. The recorded field is the number of the last entry that was buffered, and the written field is the number of
// the last entry that was stored.
type recorder struct {
	pending []history.Entry // entries that wait for the next write
	// inFlight receives the entries that the current write fails to store. It is nil if no write is in flight.
	inFlight chan []history.Entry
	retried  []history.Entry // a copy of the current write's entries, if the previous write has failed
	size     int             // estimated bytes of all unwritten entries
	recorded uint64
	written  uint64
	gate     history.Gate
	// dropped counts the entries that did not fit into the buffer. They get no number.
	dropped uint64
	// requested is the last entry whose decision the journal has begun to write.
	requested  uint64
	writing    bool  // a write is in flight, or waits to be retried
	pausing    bool  // a failed write waits to be retried
	slow       bool  // a waiter has timed out on the current write
	failure    error // the error of the last write, or nil
	waiters    []writeWaiter
	shrunkAt   time.Time     // when freeHistorySpace last shrank the history
	minBatches atomic.Uint64 // halveHistory keeps this many; written off the loop
	timerSet   bool          // a timer is set for the first waiter's deadline
}

// writeWaiter is a callback that waits until the history has stored the entry with the given number, or until its
// deadline.
type writeWaiter struct {
	entry    uint64
	deadline time.Time
	// impatient is true if the callback also goes on as soon as the history counts as slow.
	impatient bool
	then      func(written bool)
}

// record buffers an entry for the next history write. It drops the entry if the queue has no history, or if the buffer
// is full while the history is slow or failing. [history.Gate] says which journal record waits for the entry.
func (t *Tracker) record(e history.Entry) {
	r := &t.recorder
	switch {
	case t.q.Definition().History == nil:
	case r.size > maxUnwrittenBytes && (r.slow || r.failure != nil):
		r.dropped++
		t.Warn("the history cannot keep up: jobs end without an entry in it", "queue", t.name, "dropped", r.dropped)
	default:
		t.planInput(&e)
		r.pending = append(r.pending, e)
		r.size += e.Size()
		r.recorded++
		r.gate.Note(r.recorded, &e.Job)
		if e.Job.State == api.JobDone && t.wasErased(e.Job.Key) { // its restored end could be hidden
			r.gate.Require(r.recorded)
		}
	}
}

// Before makes a journal write wait for the history. It starts to write the pending history entries, and calls the
// callback when the journal is allowed to write all decisions made so far. It waits at most half a second, and does not
// wait if the history is slow or failing. It also waits for the markers that free the ids of cancelled delayed jobs;
// see [idkeeper.Keeper.WriteMarks].
//
// The journal must wait for the entries that record a job's end or a failed attempt, because the journal does not keep
// their details. If the journal were written first, a leader that died between the two writes would leave a finished
// job without its output.
//
// A record does not wait for its own starts, and usually not for its plain acks, so those two writes run in parallel. See
// [history.Gate]. The job is delivered, and the ack is answered, only after both. See [Tracker.AfterStarts].
func (t *Tracker) Before(proceed func()) {
	proceed = t.ids.WriteMarks(writeTimeout, proceed)
	t.recorder.requested = t.recorder.recorded
	t.flush()
	t.whenWrittenOrSlow(t.recorder.gate.Next(t.term.Restorable != nil && t.term.Restorable()), proceed)
}

// AfterStarts delays the delivery of jobs until the history has recorded that their attempts have started. It returns a
// function that the caller must call instead of the deliver callback.
//
// That function calls the callback once the history has stored all entries that were buffered before the call of
// AfterStarts. It waits at most half a second, and does not wait while the history is slow or failing.
func (t *Tracker) AfterStarts(deliver func()) func() {
	mark := t.recorder.recorded
	if t.recorder.written >= mark {
		return deliver
	}
	return func() { t.whenWrittenOrSlow(mark, deliver) }
}

// whenWrittenOrSlow calls the callback once the history entries up to the given number are stored, or once the write
// has failed or timed out. After one caller has timed out, later callers do not wait for the same write. So a slow
// history delays the leader only once.
func (t *Tracker) whenWrittenOrSlow(mark uint64, then func()) {
	if r := &t.recorder; r.written >= mark || r.slow {
		then()
		return
	}
	t.addWaiter(writeWaiter{entry: mark, impatient: true, then: func(bool) { then() }})
}

// whenRecorded calls the callback once all history entries that were buffered so far are stored. The callback receives
// false if the write has failed or timed out.
func (t *Tracker) whenRecorded(then func(written bool)) { t.whenWritten(t.recorder.recorded, then) }

// whenWritten waits for the history entries up to the given number, without blocking, and starts a write if needed. It
// calls the callback with true once those entries are stored. It calls the callback with false if a write fails, if the
// previous write has already failed, or after writeTimeout.
func (t *Tracker) whenWritten(mark uint64, then func(written bool)) {
	t.addWaiter(writeWaiter{entry: mark, then: then})
}

// addWaiter registers a callback that waits for a history entry to be stored. It sets the callback's deadline, and
// starts a write. It runs the callback immediately if the entry is already stored, or if the last write has failed.
func (t *Tracker) addWaiter(w writeWaiter) {
	r := &t.recorder
	if r.written >= w.entry || r.failure != nil {
		w.then(r.written >= w.entry)
		return
	}
	w.deadline = time.Now().Add(writeTimeout)
	r.waiters = append(r.waiters, w)
	t.armWaiterTimer()
	t.flush()
}

// armWaiterTimer sets a timer for the deadline of the oldest waiter, unless a timer is already set.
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

// releaseWaiters runs the callbacks that no longer need to wait for the history. A callback runs if its entries are
// stored, if its deadline has passed, or if the last write has failed.
//
// If a callback runs although its entries are not stored, the history is marked as slow, and later deliveries of jobs
// stop waiting for it. So after a timeout, releaseWaiters also runs all callbacks with the impatient flag, because
// those later deliveries would otherwise overtake them.
func (t *Tracker) releaseWaiters() {
	r, now := &t.recorder, time.Now()
	timedOut := slices.ContainsFunc(r.waiters, func(w writeWaiter) bool { return r.written < w.entry && !now.Before(w.deadline) })
	var released []writeWaiter
	r.waiters = slices.DeleteFunc(r.waiters, func(w writeWaiter) bool {
		over := r.written >= w.entry || r.failure != nil || !now.Before(w.deadline) || timedOut && w.impatient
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

// flush starts to write the pending history entries in the background. It does nothing if a write is in flight or waits
// to be retried.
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
	if r.failure != nil {
		r.retried = slices.Clone(entries)
	}
	write := t.write
	if t.needsTrim(&def, size) && !entries[0].Restored {
		write = t.writeWithTrims
	}
	go func() {
		n, err := write(t.loop.Ctx, &def, entries)
		flight <- entries[n:]
		t.loop.Post(func() {
			r.inFlight, r.retried = nil, nil
			r.written += uint64(n)
			r.size -= size
			t.finishWrite(entries[n:], err)
		})
	}()
}

// finishWrite handles the result of a history write, and runs the callbacks that were waiting for it. After a success,
// it starts the next write if one is needed. After an error, it puts the unwritten entries back at the front of the
// buffer, and schedules a retry. It runs on the leader's event loop.
func (t *Tracker) finishWrite(unwritten []history.Entry, err error) {
	r := &t.recorder
	behind := r.slow || r.failure != nil // the journal went on without flushing later entries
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

// endPause ends the delay after a failed history write, and retries the write.
func (t *Tracker) endPause() {
	if r := &t.recorder; r.pausing {
		r.pausing, r.writing = false, false
		t.flush()
	}
}

// Drain tries to write all buffered history entries immediately, even if the last write failed, because the entries
// would be lost when the process exits. It calls the callback when they are stored, or after half a second at the
// latest.
func (t *Tracker) Drain(then func()) {
	t.recorder.failure, t.recorder.slow = nil, false
	t.endPause()
	t.whenRecorded(func(bool) { then() })
}

// writeAfterTerm writes the remaining history entries after this agent has stopped leading the queue. It keeps trying
// for up to lateWriteTimeout, because the journal might already have recorded these jobs' ends, and the next leader
// cannot recreate the entries. It runs outside the leader's event loop.
//
// The channel is not nil if a write is still in flight. writeAfterTerm then first receives from it the entries that
// this write failed to store.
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

// Warning returns a status message if the history cannot be written, or if delayed jobs that are due cannot enter the
// queue. Otherwise it returns "".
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

// maxJobBytes returns the size limit for the jobs in one history batch or one query result. It is at most half of the
// server's message limit, which leaves space for base64 encoding and other fields.
func (t *Tracker) maxJobBytes() int { return int(min(t.Wire.MaxPayload()/2, maxUnwrittenBytes)) }

// write stores entries in the history stream, and returns how many of them need no retry. It runs outside the leader's
// event loop.
func (t *Tracker) write(ctx context.Context, def *config.Queue, entries []history.Entry) (n int, err error) {
	if def.History == nil { // the history was disabled meanwhile
		return len(entries), nil
	}
	for n < len(entries) && entries[n].Restored { // these are a term's first entries
		n++
	}
	if n > 0 {
		if err := t.writeRestored(ctx, def, entries[:n]); err != nil {
			return 0, err
		}
	}
	written, err := t.writeBatches(ctx, def, t.term.Number, entries[n:])
	return n + written, err
}

// writeBatches stores entries in batches that name the given term, and returns how many it has stored. If JetStream's
// store is full, it deletes the older half of the history and tries the batch once more.
func (t *Tracker) writeBatches(ctx context.Context, def *config.Queue, term int64, entries []history.Entry) (n int, err error) {
	t.identifyJobs(ctx, def, entries)
	for n < len(entries) {
		batch := history.Pack(term, entries[n:], t.maxJobBytes())
		m := &nats.Msg{Subject: t.Names.HistorySubject(t.name), Header: nats.Header{history.Header: {batch.String()}}, Data: batch.Body}
		if def.FairShare.Storage {
			m.Header.Set(history.SizesHeader, history.SizesOf(batch.Body))
		}
		seq, err := t.storeBatch(ctx, m)
		if errors.Is(err, wire.ErrStoreFull) && t.halveHistory() == nil {
			seq, err = t.storeBatch(ctx, m)
		}
		if err != nil {
			return n, err
		}
		t.loop.Post(func() { t.history.RecordWritten(seq, sized(batch.Contents, m.Subject, m.Header, len(m.Data))) })
		n += len(batch.Summaries)
	}
	return n, nil
}

// readMessage reads the message with the sequence seq from the queue's stream, and returns nil if there is none. It tries
// maxIdentifyTries times, and also works after the leader's term has ended.
func (t *Tracker) readMessage(ctx context.Context, seq uint64) (m *wire.Stored, err error) {
	for range maxIdentifyTries {
		if m, err = t.Wire.Read(ctx, t.Names.Stream(t.name), wire.Look{Seq: seq}); err == nil || ctx.Err() != nil {
			break
		}
	}
	return m, err
}

// identifyJobs fills in the id, the tenant and other details of the ended jobs whose messages this leader has never
// read, and the inputs that it does not hold. It reads those messages from the queue's stream.
//
// The messages are normally still stored, because they are deleted only after a journal record that has waited for the
// history. If a message cannot be read, its job can later be found only by its sequence.
func (t *Tracker) identifyJobs(ctx context.Context, def *config.Queue, entries []history.Entry) {
	var reads errgroup.Group
	reads.SetLimit(follow.MaxConcurrentReads)
	inputs := inputReads{limit: def.KeptPayload()}
	for i := range entries {
		e := &entries[i]
		if unknown := e.State.Ended() && e.EnqueuedAt.IsZero(); unknown || e.NeedsInput {
			reads.Go(func() error {
				m, err := t.readMessage(ctx, e.Seq)
				if m != nil && unknown {
					fillFromMessage(def, &e.Job, t.Parse(m))
				}
				inputs.fill(e, m)
				return err
			})
		}
	}
	if err := reads.Wait(); err != nil && ctx.Err() == nil {
		t.Warn("a job enters the history without its id", "queue", t.name, "error", err)
	}
}

// storeBatch writes one batch to the history stream, and returns its sequence. The write does not queue behind this
// agent's pending publishes, because the journal is waiting for it.
func (t *Tracker) storeBatch(ctx context.Context, m *nats.Msg) (seq uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.Wait(int64(len(m.Data))))
	defer cancel()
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

// freeHistorySpace deletes the older half of the history in the background, after JetStream has refused a publish
// because its store is full. It does so at most once per retryDelay.
func (t *Tracker) freeHistorySpace() {
	if t.q.Definition().History == nil || time.Since(t.recorder.shrunkAt) < retryDelay {
		return
	}
	t.recorder.shrunkAt = time.Now()
	go func() {
		if err := t.halveHistory(); err != nil {
			t.Warn("JetStream's storage is full, and the history cannot be trimmed to free any", "queue", t.name, "error", err)
		}
	}()
}

// halveHistory frees space in a full store by deleting the older half of the history, because the queue's jobs matter
// more than its history.
//
// Later calls by the same leader keep at least as many messages as the first call kept. Another stream might be taking
// the freed space, and deleting more of the history would then not help.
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
