package wire

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// maxTries is how often an agent sends a write or a delete whose outcome is unknown. Repeating is safe: deletes are idempotent, and
// writes carry an id.
const maxTries = 3

// maxOverwritePause bounds the pause after a message was overwritten. A longer request has waited for the network.
const maxOverwritePause = 25 * time.Millisecond

// Delete deletes one message of a stream, without overwriting it on the disk, and waits for the outcome. removed is false when somebody
// else had deleted it before. After an error it may be gone; deleting it again is safe.
func (w *Wire) Delete(ctx context.Context, stream string, seq uint64) (removed bool, err error) {
	return w.delete(ctx, stream, seq, false)
}

// Overwrite is Delete, but the server also overwrites the message on its disk. For that it locks the stream and rewrites a file of up to
// 8 MiB. So this agent overwrites one message at a time, and pauses afterwards for as long as that took.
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

// isMessageGone reports whether there is no such message any more.
func (e *APIError) isMessageGone() bool {
	return e.ErrCode == 10043 || e.ErrCode == 10057 && (e.Description == "no message found" || e.Description == "deleted message" || e.Description == "stream store EOF")
}
