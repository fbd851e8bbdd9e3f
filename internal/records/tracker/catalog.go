package tracker

import (
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// historyIndex holds the in-memory index of the history stream (the catalog), and the state for trimming that stream to
// max_jobs.
type historyIndex struct {
	history follow.Follower[history.Sized]
	catalog history.Catalog
	shares  historyShares

	trimming bool
	// trimmedAt is the value of recorder.written at the last successful trim.
	trimmedAt uint64
	// purgeBelow is the oldest batch that the catalog still needs, or 0 if no older batches await deletion.
	purgeBelow uint64
}

// Add indexes a batch. With DropBelow, it makes historyIndex the index of its follower.
func (x *historyIndex) Add(batch uint64, b history.Sized) {
	b.Contents = x.catalog.WithoutKnown(b.Contents)
	x.catalog.Add(batch, b.Contents)
	if x.shares.on {
		x.shares.usage.Add(batch, b)
	}
}

// DropBelow forgets the batches before the given one.
func (x *historyIndex) DropBelow(batch uint64) {
	x.catalog.DropBelow(batch)
	x.shares.usage.DropBelow(batch)
}

// followHistory sets up the reader that keeps the in-memory index of the history up to date with the history stream.
func (t *Tracker) followHistory() {
	t.history = follow.Follower[history.Sized]{
		Term: t.loop, Wire: t.Wire, Stream: t.Names.History(t.name), CanScan: true, LeaderOnly: true, Parse: t.parseBatch, Index: &t.historyIndex,
		RowsOf: func(c history.Sized) int { return len(c.Summaries) },
	}
}

// parseBatch returns the summary of a stored history batch from its header. It logs a warning if the header is invalid.
func (t *Tracker) parseBatch(s *wire.Stored) history.Sized {
	contents, err := history.ParseContents(s.Header.Get(history.Header))
	if err != nil {
		t.Warn("an unreadable entry in the history is skipped", "queue", t.name, "seq", s.Seq, "error", err)
	}
	return sized(contents, s.Subject, s.Header, len(s.Data))
}

// syncHistory brings the in-memory index of the history up to date with the history stream. If the index then has more
// than max_jobs jobs, it drops the oldest from the index. It blocks, and must not run on the leader's event loop.
func (t *Tracker) syncHistory(deadline time.Time) error {
	if _, err := t.history.Sync(deadline, nil); err != nil {
		return fmt.Errorf("the history cannot be read: %w", err)
	}
	return t.loop.Call(func() {
		if h := t.q.Definition().History; h != nil {
			t.purgeBelow = max(t.purgeBelow, t.catalog.KeepNewest(t.shares.indexLimit(h)))
		}
	})
}

// trimHistory deletes the history batches that exceed max_jobs, in the background. It does nothing if no entry was
// written since the last trim and no deletion is pending. JetStream itself enforces the history's age and size limits.
func (t *Tracker) trimHistory() {
	written, below, unpurged := t.recorder.written, t.purgeBelow, t.shares.unpurged
	if t.trimming || t.q.Definition().History == nil || written == t.trimmedAt && below == 0 {
		return
	}
	t.trimming = true
	go func() {
		err := t.purgeHistory(below)
		if err == nil {
			err = t.syncHistory(time.Now().Add(upkeepInterval))
		}
		t.loop.Post(func() {
			t.trimming = false
			if t.purgeBelow == below {
				// This is safe after an error too, because the next ended job sets purgeBelow again.
				t.purgeBelow = 0
			}
			if err == nil {
				t.trimmedAt, t.shares.unpurged = written, max(t.shares.unpurged-unpurged, 0)
			} else if !errors.Is(err, follow.ErrAskAgain) {
				t.Warn("the history cannot be trimmed to max_jobs; trying again", "queue", t.name, "error", err)
			}
		})
	}()
}

// purgeHistory deletes the messages of the history stream that come before the given sequence.
func (t *Tracker) purgeHistory(below uint64) error {
	if below <= 1 { // JetStream would purge the whole stream
		return nil
	}
	if err := t.Wire.Removable(t.loop.Ctx, t.history.Stream, wire.Span{First: 1, Last: below - 1}); err != nil {
		return err
	}
	_, err := t.Wire.Purge(t.loop.Ctx, t.history.Stream, below, "")
	return err
}
