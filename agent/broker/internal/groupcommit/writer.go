package groupcommit

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// Stream is what a [Writer] writes to. No method blocks. Each calls done once, from any goroutine, also from the caller's.
type Stream interface {
	// Store is [wire.Wire.Store].
	Store(m *nats.Msg, window time.Duration, done func(wire.PubAck, error))
	// WriteGroup is [wire.Wire.WriteGroup].
	WriteGroup(id string, list []*nats.Msg, done func(last uint64, err error))
	// AbandonGroup is [wire.Wire.AbandonGroup].
	AbandonGroup(id, subject string, done func(error))
	// FitsGroup is [wire.Wire.FitsGroup].
	FitsGroup(m *nats.Msg) bool
	// Measure looks at messages of at most size bytes that were sent back to back.
	Measure(seqs []uint64, size int, done func(Disk, error))
	Now() time.Time
	After(d time.Duration, done func())
}

// errNotSent answers the writes that waited behind one to which the server stayed silent.
var errNotSent = fmt.Errorf("%w: the server has not answered earlier writes", wire.ErrUnavailable)

// Terms say how a write may be sent.
type Terms struct {
	Window time.Duration // for how long the stream remembers its id; see [wire.Wire.Store]
	PerKey bool          // the stream limits its subjects, or is about to: see [Disk.OneSubject]
	More   bool          // the caller is about to store another message, so this one may wait briefly to share its group
}

// write is a message that is to be stored.
type write struct {
	Terms
	msg     *nats.Msg
	done    func(wire.PubAck, error)
	unknown *unknownOutcome // nil unless it was in a group that went unanswered
}

// Writer stores the messages of one stream. It is safe for several goroutines.
type Writer struct {
	stream Stream

	mu      sync.Mutex
	waiting []*write // not sent yet, in order
	singles int      // under way
	group   bool     // one is under way
	sending bool     // a goroutine is in send, which keeps the order
	sizer   sizer
	sampler sampler
	burst   burst
}

// New returns a writer that knows nothing of its stream's disk yet.
func New(s Stream) *Writer { return &Writer{stream: s} }

// Store is [wire.Wire.Store], except that the message may wait for others, and go with them.
func (w *Writer) Store(m *nats.Msg, t Terms, done func(wire.PubAck, error)) {
	x := &write{Terms: t, msg: m, done: done}
	if w.tryFastPath() {
		w.sendSingle(x, nil)
		return
	}
	w.updateAndSend(func() {
		w.waiting = append(w.waiting, x)
		w.burst.add(x, &w.sizer)
	})
}

// Grouping reports whether the server waits for its disk, and recent writes could share its syncs. The writer then bounds the load on the
// server by itself, and callers are fastest if they store many messages at once.
func (w *Writer) Grouping() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sizer.grouping()
}

// tryFastPath reports whether a write can go at once, as nearly all do to a server that does not sync, and then counts it as under way.
func (w *Writer) tryFastPath() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.boundedLocked() || w.sending || w.group || len(w.waiting) > 0 || w.singles >= busyWrites && w.sampler.isDue(w.stream.Now()) {
		return false
	}
	w.singles++
	return true
}

// boundedLocked reports whether the number of single writes under way is bounded.
func (w *Writer) boundedLocked() bool { return w.sizer.Sync > 0 || w.cautiousLocked() }

// updateAndSend calls f under the lock, and then sends what can be sent, unless another goroutine is doing that.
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

// nextLocked returns what is to be done next, outside the lock, or nil.
func (w *Writer) nextLocked() func() {
	if len(w.waiting) == 0 || w.group {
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
		case pays && w.singles == 0:
			list := w.takeLocked(n)
			w.group, w.sizer.ungroupable = true, false
			return func() { w.sendGroup(list) }
		case pays: // the server is busy, so the group may as well grow
			return nil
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

// groupableLocked returns how many of the first waiting writes can be one group.
func (w *Writer) groupableLocked() int {
	most, bytes := min(len(w.waiting), w.sizer.maxGroupSize()), 0
	if w.singles > 0 { // it only matters whether there are enough
		most = min(most, w.sizer.minGroupSize())
	}
	for n, x := range w.waiting[:most] {
		bytes += wire.Size(x.msg)
		mixed := (w.sizer.OneSubject || x.PerKey || w.waiting[0].PerKey) && x.msg.Subject != w.waiting[0].msg.Subject
		if x.unknown != nil || bytes > groupBytes || mixed || !w.stream.FitsGroup(x.msg) {
			return n
		}
	}
	return most
}

func (w *Writer) takeLocked(n int) []*write {
	list := slices.Clone(w.waiting[:n])
	clear(w.waiting[:n])
	w.waiting = w.waiting[n:]
	if len(w.waiting) < w.burst.writes {
		w.burst.end()
	}
	return list
}

// sendSingle sends a write by itself. also, unless nil, is told the sequence of a new message, or 0.
func (w *Writer) sendSingle(x *write, onAnswer func(seq uint64)) {
	sent := w.stream.Now()
	answered := func(ack wire.PubAck, err error) {
		fresh := err == nil && !ack.Duplicate
		var unsent []*write
		x.answer(ack, err) // first, so that a publisher who must wait for room is in line before more is sent
		w.updateAndSend(func() {
			w.singles--
			if w.boundedLocked() {
				w.sizer.recordLatency(w.stream.Now().Sub(sent))
			}
			if err != nil && w.cautiousLocked() {
				w.sampler.cautionEnds = w.stream.Now()
			}
			switch {
			case err == nil && x.unknown != nil && ack.Duplicate:
				w.sizer.recordRecovered()
			case fresh, err == nil && ack.Repeated:
				w.sizer.recordStored(1)
			default:
				w.sizer.recordNotStored()
			}
			if errors.Is(err, wire.ErrStoreFull) {
				w.sizer.suspended = true
				w.sampler.postpone(w.stream.Now())
			}
			if errors.Is(err, wire.ErrOutcomeUnknown) && w.sizer.Sync > 0 { // else each would wait as long again, a few at a time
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
	if window, ok := x.windowLeft(w.stream); ok {
		w.stream.Store(x.msg, window, answered)
	} else {
		answered(wire.PubAck{}, wire.ErrOutcomeUnknown)
	}
}

func (w *Writer) sendGroup(list []*write) {
	messages := make([]*nats.Msg, len(list))
	for i, x := range list {
		messages[i] = x.msg
	}
	id, sent := wire.NewGroupID(), w.stream.Now()
	w.stream.WriteGroup(id, messages, func(last uint64, err error) {
		if errors.Is(err, wire.ErrOutcomeUnknown) {
			markUnknown(w.stream, id, list, sent)
		}
		if err != nil {
			w.updateAndSend(func() { w.requeueLocked(list, err) })
			return
		}
		for i, x := range list {
			x.done(wire.PubAck{Sequence: last - uint64(len(list)-1-i), Count: len(list)}, nil)
		}
		w.updateAndSend(func() {
			w.group = false
			w.sizer.recordStored(len(list))
		})
	})
}

// requeueLocked puts the writes of a group that has failed back in front.
func (w *Writer) requeueLocked(list []*write, err error) {
	w.group, w.waiting = false, slices.Concat(list, w.waiting)
	if errors.Is(err, wire.ErrDuplicateInGroup) {
		w.sizer.halve(len(list))
	} else {
		w.sizer.avoidGroups()
	}
}
