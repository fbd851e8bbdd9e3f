package tracker

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// With fair_share.storage, the leader trims the history itself, before JetStream would drop the oldest entries of all
// tenants. It trims as part of a write, so that no flood can outrun it.
const (
	// urgentFullness is the fullness from which a write waits for as many trims as it takes. Below it, a write does one.
	urgentFullness = 7.0 / 6
	// maxTrimsPerWrite bounds that wait.
	maxTrimsPerWrite = 64
	// limitsInterval is how often the real limits of the history and the journal are read.
	limitsInterval = 30 * time.Second
	// changingLimitsInterval applies instead while the journal is full, or does not have its configured size yet.
	changingLimitsInterval = 2 * time.Second
	// smallStateBytes is the size of a snapshot that fits into any journal.
	smallStateBytes = 32 << 10
)

// historyShares is the state for sharing the history among tenants.
type historyShares struct {
	on       bool
	usage    history.Usage
	maxBytes int64          // the stream's real limit; 0 if it has none, or if that is not known yet
	sizes    config.Storage // the definition's sizes when the limits were last read
	readAt   time.Time
	// unpurged is the size of the batches that were trimmed, and that [Tracker.trimHistory] has yet to delete.
	unpurged int64
}

// indexLimit returns the most ended jobs that the index may have. With shares, the trims keep to max_jobs, and this
// limit applies only if they fail.
func (s *historyShares) indexLimit(h *config.History) int {
	if s.on {
		return 2*int(h.MaxJobs) + 4096
	}
	return int(h.MaxJobs)
}

// limit returns the size from which the history is trimmed. A quarter of the stream stays free for writes and copies.
// Only the stream's real size counts, because a configured size can be postponed.
func (s *historyShares) limit(def *config.Queue) api.Amount {
	return api.Amount{Count: def.History.MaxJobs, Bytes: s.maxBytes / 4 * 3}
}

// sized adds the sizes to the contents of a batch. A message that was read without its body has that size in a header.
func sized(contents history.Contents, subject string, h nats.Header, body int) history.Sized {
	const overhead = 80 // JetStream's record, and the names of the headers
	scanned, _ := strconv.Atoi(h.Get(nats.MsgSize))
	sizes := h.Get(history.SizesHeader)
	return history.Sized{Contents: contents, Sizes: sizes, Bytes: int64(max(body, scanned) + len(subject) + len(h.Get(history.Header)) + len(sizes) + overhead)}
}

// reviewShares follows the setting. While it is on, reviewShares keeps the history indexed and the limits current. The
// journal's limit also matters without shares, unless the queue's state is too small to reach any limit.
func (t *Tracker) reviewShares(now time.Time) {
	s, def := &t.shares, *t.q.Definition()
	if on := def.FairShare.Storage && def.History != nil; on != s.on {
		t.history.Reset()
		s.on, s.readAt = on, time.Time{}
	}
	needsLimits := def.FairShare.Storage || t.q.State().JobBytes()+t.q.State().Remains.Bytes() > smallStateBytes
	interval := limitsInterval
	if size := def.Storage.JournalBytes; size > 0 && size != t.q.JournalBytes() || t.q.JournalProblem() != "" {
		interval = changingLimitsInterval
	}
	if !needsLimits || now.Sub(s.readAt) < interval && s.sizes == def.Storage {
		return
	}
	s.readAt, s.sizes = now, def.Storage
	readLimit := func(stream string, set func(int64)) {
		if info, err := t.Wire.Info(t.loop.Ctx, stream, "", 0); err == nil { // otherwise the last limit stays
			t.loop.Post(func() { set(max(info.Config.MaxBytes, 0)) })
		}
	}
	go func() {
		readLimit(t.Names.Journal(t.name), t.q.SetJournalBytes)
		if def.FairShare.Storage && def.History != nil {
			readLimit(t.history.Stream, func(limit int64) { s.maxBytes = limit })
			_ = t.syncHistory(time.Now().Add(limitsInterval)) // trimHistory repeats this, and reports errors
		}
	}()
}

// Holdings returns what a tenant holds of the history, if tenants share it. It runs on the leader's event loop.
func (t *Tracker) Holdings(key string) []api.Holding {
	if !t.shares.on || t.q.Definition().History == nil {
		return nil
	}
	held, total := t.shares.usage.Of(key)
	h := storage.Store{Used: total, Limit: t.shares.limit(t.q.Definition())}.Holding(api.StoreHistory, held)
	h.AtShare = h.AtShare && !t.shares.usage.IsSmall(key, h.Limit) // a history is normally full
	return []api.Holding{h}
}

// needsTrim reports whether the history must be trimmed before the given bytes are written. It runs on the event loop.
func (t *Tracker) needsTrim(def *config.Queue, incoming int) bool {
	return t.shares.on && def.History != nil && t.shares.usage.Fullness(t.shares.limit(def), int64(incoming)) > 1
}

// writeWithTrims is like Tracker.write, but makes room for each part of the entries.
func (t *Tracker) writeWithTrims(ctx context.Context, def *config.Queue, entries []history.Entry) (n int, err error) {
	const partBytes = 96 << 10
	for n < len(entries) && err == nil {
		end, size := n, 0
		for ; end < len(entries) && size < partBytes; end++ {
			size += entries[end].Size()
		}
		trim, trimErr := t.makeRoom(ctx, def, size)
		if trimErr != nil && ctx.Err() == nil {
			t.Warn("the history cannot be trimmed by shares, so small tenants may lose entries", "queue", t.name, "error", trimErr)
		}
		var written int
		written, err = t.write(ctx, def, slices.Concat(trim.saved, entries[n:end]))
		n += max(written-len(trim.saved), 0)
		if err == nil && trim.below > 0 {
			t.loop.Post(func() { t.purgeLater(trim.below) })
		}
	}
	return n, err
}

// deferredTrim is a trim that needs no write of its own. The saved entries travel with the next batch, and the batches before
// the sequence below are deleted at the next upkeep. The zero value trims nothing.
type deferredTrim struct {
	below uint64
	saved []history.Entry
}

// purgeLater forgets the batches before the given one, and leaves their deletion to [Tracker.trimHistory].
func (t *Tracker) purgeLater(below uint64) {
	_, before := t.shares.usage.Of("")
	t.DropBelow(below)
	_, after := t.shares.usage.Of("")
	t.shares.unpurged += before.Bytes - after.Bytes
	t.purgeBelow = max(t.purgeBelow, below)
}

// mayDeferTrim reports whether the stream has room for the given bytes without a purge. Otherwise JetStream could drop the
// entries of small tenants. It runs on the event loop.
func (s *historyShares) mayDeferTrim(limit api.Amount, incoming int) bool {
	_, total := s.usage.Of("")
	hasRoom := s.maxBytes == 0 || total.Bytes+s.unpurged+int64(incoming) < s.maxBytes/8*7
	return hasRoom && s.usage.Fullness(limit, int64(incoming)) <= urgentFullness
}

// makeRoom trims the history for a write of the given size. The journal may be waiting for that write, so makeRoom leaves
// the last trim to its caller if it can. It runs outside the event loop.
func (t *Tracker) makeRoom(ctx context.Context, def *config.Queue, incoming int) (deferredTrim, error) {
	for trims, above := 0, 1.0; trims < maxTrimsPerWrite; trims, above = trims+1, urgentFullness {
		var trim history.Trim
		var mayDefer bool
		if err := t.loop.Call(func() {
			if u, limit := &t.shares.usage, t.shares.limit(def); u.Fullness(limit, int64(incoming)) > above {
				trim, mayDefer = u.NextTrim(limit), t.shares.mayDeferTrim(limit, incoming)
			}
		}); err != nil || trim.Below == 0 {
			return deferredTrim{}, err
		}
		saved, err := t.readToSave(ctx, def, trim.Save)
		if err == nil && mayDefer {
			return deferredTrim{trim.Below, saved}, nil
		}
		if err == nil {
			_, err = t.write(ctx, def, saved)
		}
		if err != nil {
			return deferredTrim{}, err
		}
		t.loop.Post(func() { t.DropBelow(trim.Below) })
		if err := t.purgeHistory(trim.Below); err != nil { // the next purge covers these batches too
			return deferredTrim{}, err
		}
		t.loop.Post(func() { t.shares.unpurged = 0 })
	}
	return deferredTrim{}, nil
}

// readToSave returns the entries at the given positions that are worth writing again. It leaves out those that have
// expired or were erased, and those of a job that has a later entry.
func (t *Tracker) readToSave(ctx context.Context, def *config.Queue, positions []uint64) ([]history.Entry, error) {
	entries := make([]history.Entry, len(positions))
	var batches batchCache
	var reads errgroup.Group
	reads.SetLimit(min(follow.MaxConcurrentReads, maxCachedBatches))
	for i, pos := range positions {
		reads.Go(func() error {
			seq := history.BatchOf(pos)
			batch, err := batches.read(seq, func() (*wire.Stored, error) { return t.Wire.Read(ctx, t.history.Stream, wire.Look{Seq: seq}) })
			if batch != nil {
				if e, damaged := history.UnpackEntry(batch.Data, pos); damaged == nil {
					entries[i] = *e
				}
			}
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	var saved []history.Entry
	err := t.loop.Call(func() {
		for i, e := range entries {
			if end, ok := t.catalog.LatestAt(positions[i]); ok && e.State.Ended() && !hasExpired(def, &e.Job) && !t.q.Erased(e.Key, e.EndedAt) {
				saved = append(saved, history.Entry{Job: e.Job, Rank: end.Seq, Input: e.Input})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return saved, nil
}

// hasExpired reports whether a job ended longer ago than the history's max_age. JetStream keeps a copy for longer.
func hasExpired(def *config.Queue, job *api.Job) bool {
	return def.FairShare.Storage && !job.EndedAt.IsZero() && time.Since(job.EndedAt) > def.History.MaxAge
}
