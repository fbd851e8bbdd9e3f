package wire

import (
	"context"
	"math"
)

// purgeRequest is the body of a purge. Its zero value removes all messages.
type purgeRequest struct {
	Before uint64 `json:"seq,omitempty"`
	Filter string `json:"filter,omitempty"`
	Keep   int64  `json:"keep,omitempty"`
}

// Purge removes the messages of a stream that come before the given sequence, or all messages if that sequence is 0. A
// non-empty filter restricts the purge to matching subjects. It returns how many messages it removed. If the server's
// disk has no room for the purge, it removes nothing, and its error wraps [ErrStoreFull].
func (w *Wire) Purge(ctx context.Context, stream string, before uint64, filter string) (purged uint64, err error) {
	return w.purge(ctx, stream, purgeRequest{Before: before, Filter: filter})
}

// KeepNewest removes the oldest messages that match the filter, so that only the given number of them remain. That
// number must be at least 1. KeepNewest needs one request, and returns how many messages it removed. Like
// [Wire.Purge], it needs room on the disk.
func (w *Wire) KeepNewest(ctx context.Context, stream, filter string, keep int64) (purged uint64, err error) {
	return w.purge(ctx, stream, purgeRequest{Filter: filter, Keep: keep})
}

func (w *Wire) purge(ctx context.Context, stream string, request purgeRequest) (purged uint64, err error) {
	if err := w.checkRoomToPurge(ctx, stream, request); err != nil {
		return 0, err
	}
	var r struct {
		Purged uint64 `json:"purged"`
	}
	err = w.API(ctx, AnswerWait, "STREAM.PURGE."+stream, request, &r)
	return r.Purged, err
}

// checkRoomToPurge returns an error if the disk may have no room for the tombstones of a purge. nats-server deadlocks
// if it can write only a part of them.
func (w *Wire) checkRoomToPurge(ctx context.Context, stream string, request purgeRequest) error {
	if w.Purgeable == nil || w.Purgeable() == math.MaxUint64 {
		return nil
	}
	info, err := w.Info(ctx, stream, "", 0)
	if err != nil {
		return err
	}
	atMost := info.State.Messages
	if request.Before > 0 {
		atMost = min(atMost, request.Before-min(request.Before, info.State.FirstSeq))
	}
	if atMost > w.Purgeable() {
		return Explain(ErrStoreFull, "the disk of the NATS server is too full to record which messages are deleted. Free some space on that disk first")
	}
	return nil
}
