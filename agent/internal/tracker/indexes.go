package tracker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/history"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// sweptSegments is how many segments of the queue's index one round of upkeep cleans: more rows than a leader finishes in that time.
	sweptSegments = 16
	// staleRows is how many rows of removed messages an index may have, beyond as many as its stream holds, before it is built again.
	staleRows = 256
)

// indexes has a follower and an index for each of a queue's streams.
type indexes struct {
	queued  follower[queuedRow]
	delayed follower[*sideRow]
	dead    follower[*sideRow]
	history follower[history.Contents]

	queuedRows            queuedIndex
	delayedRows, deadRows sideIndex
	catalog               history.Catalog

	levels             levels // that queuedRows is grouped by
	finishedSinceSweep bool
	sweeping           bool
	trimming           bool
	trimmedAt          uint64 // recorder.written when the history was last trimmed
	purgeBelow         uint64 // the oldest batch that the catalog needs, if older ones may be stored
}

type queuedRow struct {
	line, kindName string
	id             jobindex.ID
	summary
}

// queuedIndex holds the unfinished jobs of the queue's own stream, grouped by tenant and level.
type queuedIndex struct {
	jobindex.Index[summary]
	q           *queue.Queue
	lines       map[jobindex.Group]string // the first subject seen in each group
	kinds       []string
	kindNumbers map[string]kindNumber
	unfinished  int       // rows
	counted     time.Time // of the last recount
	recount     *recount  // nil unless one is under way
}

func (x *queuedIndex) Add(seq uint64, r queuedRow) {
	if !x.q.State().Finished.Has(seq) {
		at := queue.AddressOf(x.q.Definition(), r.line)
		group := jobindex.GroupOf(at.Key, at.Level)
		r.kind = x.numberOf(r.kindName)
		x.Index.Add(jobindex.Row[summary]{Pos: seq, Group: group, ID: r.id, Value: r.summary})
		x.keepLine(group, r.line)
		x.unfinished++
	}
}

// sideRow is a delayed job, or a dead letter with the sequence that its job had. nil is a message that is neither.
type sideRow = jobindex.Row[uint64]

// sideIndex holds delayed jobs or dead letters. Any agent removes those without telling the leader, so a row can be stale.
type sideIndex struct{ jobindex.Index[uint64] }

func (x *sideIndex) Add(_ uint64, r *sideRow) {
	if r != nil {
		x.Index.Add(*r)
	}
}

func (t *Tracker) makeIndexes() {
	t.queuedRows.q = t.q
	t.queued = follower[queuedRow]{t: t, stream: t.Names.Stream(t.name), scans: true, parse: t.parseQueued, index: &t.queuedRows}
	t.delayed = follower[*sideRow]{t: t, stream: t.Names.DelayStream(t.name), parse: t.parseDelayed, index: &t.delayedRows}
	t.dead = follower[*sideRow]{t: t, stream: t.Names.DeadStream(t.name), scans: true, own: true, parse: t.parseDead, index: &t.deadRows}
	t.history = follower[history.Contents]{t: t, stream: t.Names.History(t.name), scans: true, own: true, parse: t.parseBatch, index: &t.catalog}
	t.history.rowsOf = func(c history.Contents) int { return len(c.Summaries) }
}

func (t *Tracker) parseQueued(s *wire.Stored) queuedRow {
	row := rowOf(t.Parse(s))
	for name := range s.Header {
		row.delay = row.delay || headers.IsDelay(name)
	}
	return row
}

func (t *Tracker) parseDelayed(s *wire.Stored) *sideRow {
	d, ok := names.ParseDelayed(strings.TrimPrefix(s.Subject, t.Names.DelayPrefix(t.name)))
	if !ok {
		return nil
	}
	key, _ := names.DecodeKey(d.Token)
	return &sideRow{Pos: s.Seq, Group: jobindex.GroupOf(key, 0), ID: jobindex.IDOf(headers.Read(s.Header).ID)}
}

func (t *Tracker) parseDead(s *wire.Stored) *sideRow {
	d, ok := t.Dead.Describe(t.name, s)
	if !ok {
		return nil
	}
	return &sideRow{Pos: s.Seq, Group: jobindex.GroupOf(d.Key, 0), ID: jobindex.IDOf(d.ID), Value: d.Seq}
}

func (t *Tracker) parseBatch(s *wire.Stored) history.Contents {
	contents, err := history.ParseContents(s.Header.Get(history.Header))
	if err != nil {
		t.Warn("a message in the history is skipped", "queue", t.name, "seq", s.Seq, "error", err)
	}
	return contents
}

// Stored takes the notice of a new message in the queue.
func (t *Tracker) Stored(m *queue.Message) {
	if t.queued.next > 0 {
		t.followLevels()
		t.queued.heard(numbered[queuedRow]{m.Seq, m.Stored, rowOf(m)})
	}
	if len(t.watches.byID[m.ID]) > 0 {
		t.watches.entered(m.Seq, m.ID, queue.AddressOf(t.q.Definition(), m.Line).Key)
	}
}

// Interrupted drops the indexes whose newest message is often removed, and then cannot vouch for the others. The queue's own stream
// needs none of this: the term ends when that has lost its end.
func (t *Tracker) Interrupted() {
	t.delayed.reset()
	t.dead.reset()
}

// followLevels drops the queue's index when a new definition moves jobs between levels.
func (t *Tracker) followLevels() {
	def := t.q.Definition()
	if l := &t.levels; l.count != def.Levels || l.usual != def.DefaultPriority || !slices.Equal(l.names, def.LevelNames) {
		*l = levels{def.Levels, def.DefaultPriority, def.LevelNames}
		t.queued.reset()
	}
}

// levels is the part of a definition that says in which level a job is.
type levels struct {
	count, usual int
	names        []string
}

// syncSide brings the index of the delayed jobs or the dead letters up to date.
func (t *Tracker) syncSide(f *follower[*sideRow], rows *sideIndex, deadline time.Time, enough func() bool) error {
	var had int
	if err := t.on(func() { had = rows.Len() }); err != nil {
		return err
	}
	stored, err := f.sync(deadline, enough)
	if err == nil && uint64(had) > 2*stored+staleRows {
		t.post(f.reset)
		_, err = f.sync(deadline, enough)
	}
	return err
}

// syncHistory brings the catalog up to date, and within max_jobs.
func (t *Tracker) syncHistory(deadline time.Time) error {
	if _, err := t.history.sync(deadline, nil); err != nil {
		return fmt.Errorf("the history cannot be read: %w", err)
	}
	return t.on(func() {
		if h := t.q.Definition().History; h != nil {
			t.purgeBelow = max(t.purgeBelow, t.catalog.KeepNewest(int(h.MaxJobs)))
		}
	})
}

func (t *Tracker) sweepIndexes(now time.Time) {
	t.queued.dropIfIdle(now)
	t.delayed.dropIfIdle(now)
	t.dead.dropIfIdle(now)
	t.history.dropIfIdle(now)
	if !t.sweeping {
		t.sweeping, t.finishedSinceSweep = t.finishedSinceSweep, false
	}
	finished := &t.q.State().Finished
	t.queuedRows.DropBelow(finished.Floor())
	for i := 0; i < sweptSegments && t.sweeping; i++ {
		t.sweeping = t.queuedRows.Sweep(func(r jobindex.Row[summary]) bool { return finished.Has(r.Pos) })
	}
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
			err = t.syncHistory(time.Now().Add(upkeepEvery))
		}
		t.post(func() {
			t.trimming = false
			if t.purgeBelow == below {
				t.purgeBelow = 0 // after an error, the next ended job raises it again
			}
			if err == nil {
				t.trimmedAt = written
			} else if !errors.Is(err, errAskAgain) {
				t.Warn("the history cannot be trimmed to max_jobs; trying again", "queue", t.name, "error", err)
			}
		})
	}()
}

func (t *Tracker) purgeHistory(below uint64) error {
	if below <= 1 { // JetStream would remove everything
		return nil
	}
	if err := t.Wire.Removable(t.ctx, t.history.stream, wire.Span{First: 1, Last: below - 1}); err != nil {
		return err
	}
	_, err := t.Wire.Purge(t.ctx, t.history.stream, below, "")
	return err
}
