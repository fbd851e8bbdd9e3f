package wire

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// A removal loads the blocks that have its messages. If that fails, nats-server takes it for a write error, and writes no more to the
// stream until it is restarted. A failed read does no such harm, so a removal that can wait lets reads go first.

// maxRemovalHold bounds how long failed reads hold up a stream's removals. Otherwise a message that is damaged for good would stop them
// for ever. It is shorter than a new leader's recovery may take, which includes a removal.
const maxRemovalHold = 20 * time.Second

// Span says which messages of a stream a removal concerns.
type Span struct {
	First, Last uint64
	Filter      string // "": any subject
}

// Removable returns an error if a removal should be tried later, because the server cannot read the ends of its span.
//
// It also fails if the reads take longer than [AnswerWait]: the stream may have been restored since the caller looked at it. After
// that, or any other error, the next call allows the removal without asking. So does every call for a remote stream with users'
// messages, because a large one can close the link to it.
func (w *Wire) Removable(ctx context.Context, stream string, s Span) error {
	if w.holds.expire(stream, time.Now()) {
		return nil
	}
	began := time.Now()
	err := w.readEnds(ctx, stream, s)
	if errors.Is(err, ErrUnreadable) && w.startsAfterSpan(ctx, stream, s) {
		err = nil
	}
	if err == nil && time.Since(began) > AnswerWait {
		err = errSlowReads
	}
	w.holds.recordCheck(stream, err, time.Now())
	return err
}

var errSlowReads = Explain(ErrUnavailable, "nothing was removed, because the check that precedes a removal took too long")

func (w *Wire) readEnds(ctx context.Context, stream string, s Span) error {
	if at, err := w.locate(ctx, stream); err != nil || at.remote {
		return err
	}
	filter := cmp.Or(s.Filter, anySubject)
	first, err := w.Read(ctx, stream, Look{Seq: s.First, Filter: filter})
	if first != nil && first.Seq < s.Last {
		_, err = w.Read(ctx, stream, Look{Seq: s.Last, Filter: filter})
	}
	return err
}

// startsAfterSpan reports whether a stream begins behind a span, as it does when a removal is repeated. Such a removal loads nothing.
func (w *Wire) startsAfterSpan(ctx context.Context, stream string, s Span) bool {
	info, err := w.Info(ctx, stream, "", 0)
	return err == nil && info.State.FirstSeq > s.Last
}

// removalHolds has, for each stream whose removals are held up, the time at which one goes ahead regardless.
type removalHolds struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// expire ends a stream's hold if its time is up, and reports that.
func (h *removalHolds) expire(stream string, now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	until, held := h.until[stream]
	if !held || now.Before(until) {
		return false
	}
	delete(h.until, stream)
	return true
}

// recordCheck takes the outcome of the reads before a removal.
func (h *removalHolds) recordCheck(stream string, err error, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch _, held := h.until[stream]; {
	case err == nil:
		delete(h.until, stream)
	case held:
	case errors.Is(err, ErrUnreadable):
		h.until[stream] = now.Add(maxRemovalHold)
	default:
		h.until[stream] = now
	}
}
