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

// Span is the range of sequences that a delete or a purge affects, with both ends included.
type Span struct {
	First, Last uint64
	Filter      string // "" matches any subject
}

// Removable checks that it is safe to remove the messages in a span, by reading the messages at both ends. The check is
// needed because a server that fails to load a message while removing it stops accepting writes to the stream. After an
// error, the caller should retry later. The check can fail in these ways:
//
//   - A message is unreadable ([ErrUnreadable]). That postpones the stream's removals for up to 20 seconds.
//   - The reads take longer than [AnswerWait]. The stream might have been restored since the caller examined it.
//   - A read fails with any other error.
//
// In the last two cases, the next call allows the removal without a check, unless the 20 seconds are still running. A
// stream with users' messages in another cluster is never checked, because reading a large message can close the link
// to that cluster.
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

// startsAfterSpan reports whether the stream's first message lies after the span, as it does if the span's messages
// were already removed. Removing such a span again is safe, because the server need not load any messages from disk.
func (w *Wire) startsAfterSpan(ctx context.Context, stream string, s Span) bool {
	info, err := w.Info(ctx, stream, "", 0)
	return err == nil && info.State.FirstSeq > s.Last
}

// removalHolds tracks the streams in which deletes and purges are postponed, because the server failed to read the
// messages to be removed. For each stream, it holds the time at which removing is allowed again anyway.
type removalHolds struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// expire stops postponing the deletes and purges in a stream if the deadline for that has passed. It reports whether it
// did.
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

// recordCheck records the result of the test reads that precede a delete or a purge. After a success, the stream's
// removals are no longer postponed. The first failure sets a deadline after which removals proceed without a test. The
// deadline is maxRemovalHold away if a message was unreadable, and is immediate for any other error.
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
