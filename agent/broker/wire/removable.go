package wire

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// To remove messages, nats-server loads the blocks that hold them. It treats a failure to load them as a write error,
// and then accepts no writes to the stream until it is restarted. A failed read does no such harm. So a removal that is
// not urgent first checks that the messages can be read.

// maxRemovalHold limits how long failed reads postpone a stream's removals. Without a limit, a permanently damaged
// message would block them forever. It is shorter than the time allowed for a new leader's recovery, which includes a
// removal.
const maxRemovalHold = 20 * time.Second

// Span is the range of sequences that a removal affects, with both ends included.
type Span struct {
	First, Last uint64
	Filter      string // "" matches any subject
}

// Removable checks that the server can read the messages at both ends of s. If it returns an error, the caller should
// retry the removal later. An unreadable message ([ErrUnreadable]) postpones a stream's removals for up to 20 seconds.
//
// It also fails if the reads take longer than [AnswerWait], because the stream may have been restored since the caller
// examined it. After that error, or any other except ErrUnreadable, the next call allows the removal without a check,
// unless those 20 seconds are still running. A remote stream with users' messages is never checked, because reading a
// large message can close the link to it.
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

// readEnds reads the messages at both ends of s, and returns the first error. It skips the reads for a remote stream.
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

// startsAfterSpan reports whether the stream's first message lies after s, as it does when a removal is repeated. Such
// a removal loads no blocks, so it is safe.
func (w *Wire) startsAfterSpan(ctx context.Context, stream string, s Span) bool {
	info, err := w.Info(ctx, stream, "", 0)
	return err == nil && info.State.FirstSeq > s.Last
}

// removalHolds tracks the streams whose removals are postponed by a failed read check. For each stream, it holds the
// time at which a removal proceeds anyway.
type removalHolds struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// expire ends the hold on a stream's removals if its deadline has passed, and reports whether it did.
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

// recordCheck records err, the result of the reads before a removal. Success ends the stream's hold. A first failure
// starts a hold, which lasts maxRemovalHold for an unreadable message and expires at once for any other error.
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
