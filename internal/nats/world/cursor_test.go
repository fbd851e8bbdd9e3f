package world

import (
	"testing"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// Reads of one filter can come at the same time: a cursor is for the one that goes on where it stands.
func TestACursorIsForOneRead(t *testing.T) {
	w := &World{}
	w.openReads, w.cursors = map[uint64]*pendingRead{}, map[string]*cursor{}
	large := func(from uint64) queue.Read { return queue.Read{Filter: "p0.>", From: from, Max: cursorMinMessages} }
	whole := func(r queue.Read, c *cursor) *pendingRead {
		return &pendingRead{Read: r, cursor: c, messages: make([]*queue.Message, r.Max), next: r.From + uint64(r.Max)}
	}
	w.advanceCursor(whole(large(1), nil))
	w.advanceCursor(whole(large(1000), nil)) // at the same time, it began elsewhere
	w.lastReadID = 7
	c := w.claimCursorLocked(large(257))
	if c == nil {
		t.Fatal("there is no cursor behind the first read")
	}
	if w.claimCursorLocked(queue.Read{Filter: "p0.>", From: 257, Max: 1}) != nil || w.claimCursorLocked(large(257)) != nil || w.cursors["p0.>"] != c {
		t.Error("another read takes a cursor that is in use, or ends it")
	}
	w.advanceCursor(whole(large(257), c))
	if w.claimCursorLocked(large(513)) != c {
		t.Error("the cursor does not go on")
	}
	w.advanceCursor(whole(large(513), c))
	if w.claimCursorLocked(large(9)) != nil || len(w.cursors) > 0 {
		t.Error("a cursor that stands elsewhere is used, or stays")
	}
}
