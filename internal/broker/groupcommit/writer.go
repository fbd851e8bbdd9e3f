package groupcommit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Stream is the interface through which a [Writer] reaches JetStream and the clock. No method blocks. Each done
// callback is called once, from any goroutine, possibly the caller's.
type Stream interface {
	// Store writes a single message; see [wire.Wire.Store].
	Store(m *nats.Msg, window time.Duration, done func(wire.PubAck, error))
	// WriteGroup writes messages as one atomic batch; see [wire.Wire.WriteGroup].
	WriteGroup(id string, list []*nats.Msg, done func(last uint64, err error))
	// OpenGroup and CloseGroup write such a batch in two steps; see [wire.Wire.OpenGroup].
	OpenGroup(id string, first *nats.Msg, done func(error))
	CloseGroup(id string, list []*nats.Msg, done func(last uint64, err error))
	// AbandonGroup tells the server to discard an incomplete batch; see [wire.Wire.AbandonGroup].
	AbandonGroup(id, subject string, done func(error))
	// FitsGroup reports whether a message can be part of a batch; see [wire.Wire.FitsGroup].
	FitsGroup(m *nats.Msg) bool
	// Measure estimates the server's sync time from the stored messages seqs, which were sent back to back and have at
	// most size bytes each.
	Measure(seqs []uint64, size int, done func(Disk, error))
	Now() time.Time
	After(d time.Duration, done func())
}

// errNotSent fails the writes that were queued behind a write that the server did not answer. They were never sent.
var errNotSent = fmt.Errorf("%w: the server has not answered earlier writes", wire.ErrUnavailable)

// errOverdue fails a write that could not be sent before its deadline.
var errOverdue = fmt.Errorf("%w: the write has waited too long to be sent", wire.ErrUnavailable)

// WriteOptions are the options of one write, which determine how it may be retried and batched.
type WriteOptions struct {
	Window time.Duration // the stream's dedup window; see [wire.Wire.Store]
	PerKey bool          // the stream has a per-subject limit, or is about to; see [Disk.OneSubject]
	More   bool          // the caller is about to store another message, so this one may wait briefly to share its group
	// Deadline is the time from which the write is neither sent nor repeated. The zero time means never.
	Deadline time.Time
}

// write is a message to be stored, with its options and its caller's callback.
type write struct {
	WriteOptions
	msg     *nats.Msg
	done    func(wire.PubAck, error)
	unknown *unknownOutcome // nil unless it was in a group that went unanswered
}

func (x *write) isOverdue(s Stream) bool { return !x.Deadline.IsZero() && !s.Now().Before(x.Deadline) }

// Writer stores messages in one stream, and batches them if the server syncs its disk after every write. It is safe for
// concurrent use.
type Writer struct {
	stream Stream

	mu      sync.Mutex
	waiting []*write // not sent yet, in order
	singles int      // the number of single writes in flight
	group   *group   // the group in flight, or nil
	sending bool     // a goroutine is sending; only one may, to keep the order
	sizer   sizer
	sampler sampler
	burst   burst
	// expectedUntil is the time until which the callers of the last group are expected to write again.
	expectedUntil time.Time
}

// New returns a writer for s. It has not measured the server's disk yet.
func New(s Stream) *Writer { return &Writer{stream: s} }

// Store stores a message as [wire.Wire.Store] does, and calls done with the result. The message may wait briefly to be
// sent in a batch with others.
func (w *Writer) Store(m *nats.Msg, t WriteOptions, done func(wire.PubAck, error)) {
	x := &write{WriteOptions: t, msg: m, done: done}
	if w.tryFastPath() {
		w.sendSingle(x, nil)
		return
	}
	w.updateAndSend(func() {
		w.waiting = append(w.waiting, x)
		w.burst.add(x, &w.sizer)
	})
}

// Grouping reports whether the server syncs its disk after each write, and recent writes could be batched. If so, the
// writer limits the load on the server by itself, and callers are fastest if they store many messages at once.
func (w *Writer) Grouping() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sizer.grouping()
}

// tryFastPath reports whether a new write can be sent immediately, and if so counts it as in flight. Nearly all writes
// to a server that does not sync take this path.
func (w *Writer) tryFastPath() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.boundedLocked() || w.sending || w.group != nil || len(w.waiting) > 0 || w.singles >= busyWrites && w.sampler.isDue(w.stream.Now()) {
		return false
	}
	w.singles++
	return true
}

// boundedLocked reports whether the number of single writes in flight is currently limited.
func (w *Writer) boundedLocked() bool { return w.sizer.Sync > 0 || w.cautiousLocked() }

// updateAndSend calls f under the lock, and then sends the waiting writes that are ready. If another goroutine is
// already sending, updateAndSend leaves the writes to that goroutine. Having only one sender keeps the writes in order.
func (w *Writer) updateAndSend(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	if w.sending {
		return
	}
	w.sending = true
	for send := w.nextLocked(); send != nil; send = w.nextLocked() {
		w.mu.Unlock()
		send()
		w.mu.Lock()
	}
	w.sending = false
}

// nextLocked decides the writer's next action, such as sending a group, sending a single write or starting a timer. It
// returns the action as a function to run outside the lock, or nil if the writer has to wait.
func (w *Writer) nextLocked() func() {
	if w.group != nil && w.group.open {
		return w.closeGroupLocked()
	}
	if len(w.waiting) == 0 || w.group != nil {
		return nil
	}
	if len(w.waiting)+w.singles > busyWrites && w.sampler.isDue(w.stream.Now()) || w.sampler.phase == gathering {
		return w.sampleLocked()
	}
	if len(w.waiting) <= w.burst.writes {
		return w.awaitBurstLocked()
	}
	if w.sizer.Sync > 0 {
		n := w.groupableLocked()
		switch pays := n >= w.sizer.minGroupSize(); {
		case w.singles == 0 && w.othersCanJoinLocked(n):
			return w.openGroupLocked()
		case pays && w.singles == 0:
			g, list := w.beginGroupLocked(), w.takeLocked(n)
			return func() { w.commitGroup(g, list, w.stream.WriteGroup) }
		case pays: // the server is busy, so the group may as well grow
			return nil
		case w.singles > 0 && n == len(w.waiting) && n+w.singles >= w.sizer.minGroupSize() && w.sizer.grouping():
			return nil // the callers of the writes in flight may complete a group; on a fast disk, they are half of all
		case len(w.waiting) >= w.sizer.minGroupSize():
			w.sizer.ungroupable = true
		}
	}
	if w.boundedLocked() && w.singles >= w.sizer.maxSingles(w.waiting[0]) {
		return nil
	}
	x := w.takeLocked(1)[0]
	w.singles++
	return func() { w.sendSingle(x, nil) }
}

// takeLocked removes and returns the first n waiting writes. If any of them was being delayed for an announced next
// write, that delay ends for the remaining writes too.
func (w *Writer) takeLocked(n int) []*write {
	list := slices.Clone(w.waiting[:n])
	clear(w.waiting[:n])
	w.waiting = w.waiting[n:]
	if len(w.waiting) < w.burst.writes {
		w.burst.end()
	}
	return list
}

// sendSingle sends one write by itself, not in a batch. The optional onAnswer callback receives the message's sequence,
// or 0 if the write failed or was a duplicate.
func (w *Writer) sendSingle(x *write, onAnswer func(seq uint64)) {
	sent := w.stream.Now()
	answered := func(ack wire.PubAck, err error) {
		fresh, took := err == nil && !ack.Duplicate, w.stream.Now().Sub(sent)
		var unsent []*write
		// Answer first, so that a refused publish joins its wait list before further writes are sent.
		x.answer(ack, err)
		w.updateAndSend(func() {
			w.singles--
			if w.boundedLocked() {
				w.sizer.recordLatency(took)
			}
			if err != nil && w.cautiousLocked() {
				w.sampler.cautionEnds = w.stream.Now()
			}
			switch {
			case err == nil && x.unknown != nil && ack.Duplicate:
				w.sizer.recordRecovered()
			case fresh, err == nil && ack.Repeated:
				w.sizer.recordStored(1)
				w.sizer.recordRoundTrip(took)
			default:
				w.sizer.recordNotStored()
			}
			if errors.Is(err, wire.ErrStoreFull) {
				w.sizer.suspended = true
				w.sampler.postpone(w.stream.Now())
			}
			// Fail the waiting writes now. Otherwise they would time out too, only a few at a time.
			if errors.Is(err, wire.ErrOutcomeUnknown) && w.sizer.Sync > 0 {
				unsent = w.takeLocked(len(w.waiting))
			}
		})
		for _, behind := range unsent {
			behind.answer(wire.PubAck{}, errNotSent)
		}
		if onAnswer != nil && fresh {
			onAnswer(ack.Sequence)
		} else if onAnswer != nil {
			onAnswer(0)
		}
	}
	switch window, ok := x.windowLeft(w.stream); {
	case !ok:
		answered(wire.PubAck{}, wire.ErrOutcomeUnknown)
	case x.isOverdue(w.stream):
		answered(wire.PubAck{}, errOverdue)
	case x.Deadline.IsZero():
		w.stream.Store(x.msg, window, answered)
	default:
		left := x.Deadline.Sub(sent)
		w.stream.Store(x.msg, min(cmp.Or(window, left), left), answered)
	}
}
