package idkeeper

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
)

const (
	// segmentsPerUpkeep is how many segments of the queue's index are cleared of finished jobs in each call of Upkeep.
	// They hold more rows than a leader finishes between two calls.
	segmentsPerUpkeep = 16
	// staleRowSlack decides when an index of delayed jobs or dead letters is rebuilt to drop the rows of removed
	// messages. That happens when its rows exceed twice the stream's message count by more than this number.
	staleRowSlack = 256
)

// Source identifies one of the three streams that can hold a job: the delayed jobs, the queue itself, or the dead
// letters.
type Source uint8

// The sources, in the order in which a job moves through them.
const (
	Delayed Source = iota + 1
	Queued
	Dead
)

// Dependencies holds the dependencies of a [Keeper].
type Dependencies struct {
	Wire   *wire.Wire
	Names  names.Names
	Dead   *deadletters.Letters
	Delays *delays.Delays
	// Parse decodes a message's headers in the same way as the leader, so that both agree on the job's delay and
	// expiry. It runs outside the event loop.
	Parse func(*wire.Stored) *queue.Message
	// Warn logs a warning that may repeat often.
	Warn func(text string, args ...any)
}

// Index finds the jobs of a queue by id or by tenant, including its delayed jobs and dead letters. None of its methods
// changes a job.
type Index struct {
	Dependencies
	name string
	term *follow.Term
	q    *queue.Queue

	queued  follow.Follower[queuedRow]
	delayed follow.Follower[*sideRow]
	dead    follow.Follower[*sideRow]

	queuedRows            queuedIndex
	delayedRows, deadRows sideIndex

	levels             levels // the priority settings by which queuedRows is grouped
	finishedSinceSweep bool
	sweeping           bool
}

func newIndex(p Dependencies, term *follow.Term, q *queue.Queue) *Index {
	x := &Index{Dependencies: p, name: q.Definition().Name, term: term, q: q}
	x.queuedRows.q = q
	x.queued = follow.Follower[queuedRow]{Term: term, Wire: p.Wire, Stream: p.Names.Stream(x.name), CanScan: true, Parse: x.parseQueued, Index: &x.queuedRows}
	x.delayed = follow.Follower[*sideRow]{Term: term, Wire: p.Wire, Stream: p.Names.DelayStream(x.name), Parse: x.parseDelayed, Index: &x.delayedRows}
	x.dead = follow.Follower[*sideRow]{Term: term, Wire: p.Wire, Stream: p.Names.DeadStream(x.name), CanScan: true, LeaderOnly: true, Parse: x.parseDead, Index: &x.deadRows}
	x.ResetIfLevelsChanged()
	return x
}

// recordStored adds a newly stored message to the queue's index, if that index is in use.
func (x *Index) recordStored(m *queue.Message) {
	if x.queued.Next() > 0 {
		x.ResetIfLevelsChanged()
		x.queued.RecordStored(follow.Numbered[queuedRow]{Seq: m.Seq, Stored: m.Stored, Row: rowOf(m)})
	}
}

// recordFinished records that the job with the given sequence has ended for the given reason. If the job became a dead
// letter, it marks the index of dead letters as out of date.
func (x *Index) recordFinished(seq uint64, why string) {
	x.finishedSinceSweep = true
	x.queuedRows.recordFinished(seq)
	if why == journal.Dead {
		x.dead.MarkStale()
	}
}

// collectGarbage drops the indexes that are idle, and removes a bounded number of finished jobs' rows from the queue's
// index.
func (x *Index) collectGarbage(now time.Time) {
	x.queued.DropIfIdle(now)
	x.delayed.DropIfIdle(now)
	x.dead.DropIfIdle(now)
	if !x.sweeping {
		x.sweeping, x.finishedSinceSweep = x.finishedSinceSweep, false
	}
	finished := &x.q.State().Finished
	x.queuedRows.DropBelow(finished.Floor())
	for i := 0; i < segmentsPerUpkeep && x.sweeping; i++ {
		x.sweeping = x.queuedRows.Sweep(func(r jobindex.Row[summary]) bool { return finished.Has(r.Pos) })
	}
}

// ResetIfLevelsChanged resets the queue's index if the priority settings in the queue's definition have changed, because jobs
// may then belong to other levels. Call it before a search.
func (x *Index) ResetIfLevelsChanged() {
	def := x.q.Definition()
	if l := &x.levels; l.count != def.Levels || l.defaultLevel != def.DefaultPriority || !slices.Equal(l.names, def.LevelNames) {
		*l = levels{def.Levels, def.DefaultPriority, def.LevelNames}
		x.queued.Reset()
	}
}

// levels holds the settings of a queue's definition that determine a job's priority level.
type levels struct {
	count, defaultLevel int
	names               []string
}

// syncSide brings the index of the delayed jobs or the dead letters up to date. It rebuilds the index if too many of
// its rows belong to removed messages.
func (x *Index) syncSide(f *follow.Follower[*sideRow], rows *sideIndex, deadline time.Time, enough func() bool) error {
	var had int
	if err := x.term.Call(func() { had = rows.Len() }); err != nil {
		return err
	}
	stored, err := f.Sync(deadline, enough)
	if err == nil && uint64(had) > 2*stored+staleRowSlack {
		x.term.Post(f.Reset)
		_, err = f.Sync(deadline, enough)
	}
	return err
}

// Sync updates the index of the given stream until it has all of the stream's messages. It runs outside the event loop.
// [follow.Follower.Sync] explains the deadline, and the callback that can stop the wait early.
func (x *Index) Sync(from Source, deadline time.Time, enough func() bool) error {
	switch from {
	case Delayed:
		return x.syncDelayed(deadline, enough)
	case Dead:
		return x.syncSide(&x.dead, &x.deadRows, deadline, enough)
	}
	_, err := x.queued.Sync(deadline, enough)
	return err
}

// syncDelayed brings the index of the delayed jobs up to date. When a job becomes due, it moves to the end of its
// stream, so a sync that is running at that moment can miss it. syncDelayed therefore syncs a second time if the first
// pass advanced the index. Two passes are enough, because a job moves only once.
func (x *Index) syncDelayed(deadline time.Time, enough func() bool) error {
	var before, after uint64
	if err := x.term.Call(func() { before = x.delayed.Next() }); err != nil {
		return err
	}
	if err := x.syncSide(&x.delayed, &x.delayedRows, deadline, enough); err != nil {
		return err
	}
	if err := x.term.Call(func() { after = x.delayed.Next() }); err != nil || after == before {
		return err
	}
	return x.syncSide(&x.delayed, &x.delayedRows, deadline, enough)
}
