package wire

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// maxTries is how many times the agent sends a write or a delete whose outcome stays unknown. Retrying is safe, because
// deletes are idempotent and writes carry an id.
const maxTries = 3

// maxOverwritePause limits the pause after a message was overwritten. A request that took longer was waiting for the
// network.
const maxOverwritePause = 25 * time.Millisecond

// Delete deletes one message from a stream and waits for the outcome. The server does not overwrite the message on its
// disk. removed is false if the message was already gone. After an error the message may or may not be deleted, and it
// is safe to retry.
func (w *Wire) Delete(ctx context.Context, stream string, seq uint64) (removed bool, err error) {
	return w.delete(ctx, stream, seq, false)
}

// Overwrite is like [Wire.Delete], but the server also overwrites the message on its disk. That is expensive, because
// the server locks the stream and rewrites a file of up to 8 MiB. So the agent overwrites only one message at a time.
// After each, it pauses for as long as the request took, up to 25 ms.
func (w *Wire) Overwrite(ctx context.Context, stream string, seq uint64) (removed bool, err error) {
	select {
	case w.overwriteSlot <- struct{}{}:
	case <-ctx.Done():
		return false, fmt.Errorf("a message in stream %s was not erased, because other erasures were still running: %w", stream, ctx.Err())
	}
	defer func() { <-w.overwriteSlot }()
	began := time.Now()
	removed, err = w.delete(ctx, stream, seq, true)
	time.Sleep(min(time.Since(began), maxOverwritePause))
	return removed, err
}

// delete deletes one message from a stream, and optionally has the server overwrite it on disk. It first waits if too
// many deletes are in flight. It retries the request after a timeout.
func (w *Wire) delete(ctx context.Context, stream string, seq uint64, overwrite bool) (removed bool, err error) {
	w.deleteSlots <- struct{}{}
	defer func() { <-w.deleteSlots }()
	for range maxTries {
		var r struct {
			Success bool `json:"success"`
		}
		err = w.API(ctx, AnswerWait, "STREAM.MSG.DELETE."+stream, struct {
			Seq     uint64 `json:"seq"`
			NoErase bool   `json:"no_erase"`
		}{seq, !overwrite}, &r)
		if refused := new(APIError); errors.As(err, &refused) && refused.isMessageGone() {
			return false, nil
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return r.Success, err
		}
		if ctx.Err() != nil || !w.Connected() {
			break
		}
	}
	return false, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
}

// isMessageGone reports whether a delete failed because the message no longer exists.
func (e *APIError) isMessageGone() bool {
	return e.ErrCode == 10043 || e.ErrCode == 10057 && (e.Description == "no message found" || e.Description == "deleted message" || e.Description == "stream store EOF")
}

// OverwriteAll applies [Wire.Overwrite] to each message that matches the filter. It returns how many messages it has
// removed, even after an error. A missing stream counts as empty. It is safe to retry.
func (w *Wire) OverwriteAll(ctx context.Context, stream, filter string) (deleted uint64, err error) {
	for from := uint64(1); ; {
		next, err := w.Read(ctx, stream, Look{Seq: from, Filter: filter})
		if errors.Is(err, ErrStreamMissing) {
			return deleted, nil
		}
		if next == nil {
			return deleted, err
		}
		removed, err := w.Overwrite(ctx, stream, next.Seq)
		if err != nil {
			return deleted, err
		}
		if removed {
			deleted++
		}
		from = next.Seq + 1
	}
}
