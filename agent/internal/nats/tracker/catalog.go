package tracker

import (
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
)

// historyIndex is the index of the history, and the state of its trimming.
type historyIndex struct {
	history follow.Follower[history.Contents]
	catalog history.Catalog

	trimming   bool
	trimmedAt  uint64 // recorder.written when the history was last trimmed
	purgeBelow uint64 // the oldest batch that the catalog needs, if older ones may be stored
}

func (t *Tracker) followHistory() {
	t.history = follow.Follower[history.Contents]{
		Term: t.loop, Wire: t.Wire, Stream: t.Names.History(t.name), Scans: true, Own: true, Parse: t.parseBatch, Index: &t.catalog,
		RowsOf: func(c history.Contents) int { return len(c.Summaries) },
	}
}

func (t *Tracker) parseBatch(s *wire.Stored) history.Contents {
	contents, err := history.ParseContents(s.Header.Get(history.Header))
	if err != nil {
		t.Warn("an unreadable entry in the history is skipped", "queue", t.name, "seq", s.Seq, "error", err)
	}
	return contents
}

// syncHistory brings the catalog up to date, and within max_jobs.
func (t *Tracker) syncHistory(deadline time.Time) error {
	if _, err := t.history.Sync(deadline, nil); err != nil {
		return fmt.Errorf("the history cannot be read: %w", err)
	}
	return t.loop.On(func() {
		if h := t.q.Definition().History; h != nil {
			t.purgeBelow = max(t.purgeBelow, t.catalog.KeepNewest(int(h.MaxJobs)))
		}
	})
}

// trimHistory removes the batches beyond max_jobs, if any were written. JetStream enforces the limits of age and bytes.
func (t *Tracker) trimHistory() {
	written, below := t.recorder.written, t.purgeBelow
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
				t.purgeBelow = 0 // after an error, the next ended job raises it again
			}
			if err == nil {
				t.trimmedAt = written
			} else if !errors.Is(err, follow.ErrAskAgain) {
				t.Warn("the history cannot be trimmed to max_jobs; trying again", "queue", t.name, "error", err)
			}
		})
	}()
}

func (t *Tracker) purgeHistory(below uint64) error {
	if below <= 1 { // JetStream would remove everything
		return nil
	}
	if err := t.Wire.Removable(t.loop.Ctx, t.history.Stream, wire.Span{First: 1, Last: below - 1}); err != nil {
		return err
	}
	_, err := t.Wire.Purge(t.loop.Ctx, t.history.Stream, below, "")
	return err
}
