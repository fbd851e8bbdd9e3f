package idkeeper

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// segmentsPerUpkeep is how many segments of the queue's index one round of upkeep cleans: more rows than a leader finishes in that time.
	segmentsPerUpkeep = 16
	// staleRowSlack is how many rows of removed messages an index may have, beyond as many as its stream holds, before it is built again.
	staleRowSlack = 256
)

// Source is one of the streams in which a job can be.
type Source uint8

// The sources, in the order in which a job passes them.
const (
	Delayed Source = iota + 1
	Queued
	Dead
)

// Parts are the parts of an agent that a keeper uses.
type Parts struct {
	Wire   *wire.Wire
	Names  names.Names
	Dead   *deadletters.Letters
	Delays *delays.Delays
	// Parse reads a message's headers as the leader does, so that both agree on its delay and its expiry. It runs off the loop.
	Parse func(*wire.Stored) *queue.Message
	// Warn logs what can happen often.
	Warn func(text string, args ...any)
}

// Index finds the jobs of a queue by id or by tenant. None of its methods changes a job.
type Index struct {
	Parts
	name string
	term *follow.Term
	q    *queue.Queue

	queued  follow.Follower[queuedRow]
	delayed follow.Follower[*sideRow]
	dead    follow.Follower[*sideRow]

	queuedRows            queuedIndex
	delayedRows, deadRows sideIndex

	levels             levels // that queuedRows is grouped by
	finishedSinceSweep bool
	sweeping           bool
}

func newIndex(p Parts, term *follow.Term, q *queue.Queue) *Index {
	x := &Index{Parts: p, name: q.Definition().Name, term: term, q: q}
	x.queuedRows.q = q
	x.queued = follow.Follower[queuedRow]{Term: term, Wire: p.Wire, Stream: p.Names.Stream(x.name), Scans: true, Parse: x.parseQueued, Index: &x.queuedRows}
	x.delayed = follow.Follower[*sideRow]{Term: term, Wire: p.Wire, Stream: p.Names.DelayStream(x.name), Parse: x.parseDelayed, Index: &x.delayedRows}
	x.dead = follow.Follower[*sideRow]{Term: term, Wire: p.Wire, Stream: p.Names.DeadStream(x.name), Scans: true, Own: true, Parse: x.parseDead, Index: &x.deadRows}
	x.FollowLevels()
	return x
}

// recordStored takes the notice of a new message in the queue.
func (x *Index) recordStored(m *queue.Message) {
	if x.queued.Next() > 0 {
		x.FollowLevels()
		x.queued.Heard(follow.Numbered[queuedRow]{Seq: m.Seq, Stored: m.Stored, Row: rowOf(m)})
	}
}

// recordFinished notes the end of a job in the queue.
func (x *Index) recordFinished(seq uint64, why string) {
	x.finishedSinceSweep = true
	x.queuedRows.recordFinished(seq)
	if why == journal.Dead {
		x.dead.Outdate()
	}
}

// collectGarbage drops the indexes that nobody uses, and some rows of finished jobs.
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

// FollowLevels drops the queue's index when a new definition moves jobs between levels. Call it before a search.
func (x *Index) FollowLevels() {
	def := x.q.Definition()
	if l := &x.levels; l.count != def.Levels || l.defaultLevel != def.DefaultPriority || !slices.Equal(l.names, def.LevelNames) {
		*l = levels{def.Levels, def.DefaultPriority, def.LevelNames}
		x.queued.Reset()
	}
}

// levels is the part of a definition that says in which level a job is.
type levels struct {
	count, defaultLevel int
	names               []string
}

// syncSide brings the index of the delayed jobs or the dead letters up to date.
func (x *Index) syncSide(f *follow.Follower[*sideRow], rows *sideIndex, deadline time.Time, enough func() bool) error {
	var had int
	if err := x.term.On(func() { had = rows.Len() }); err != nil {
		return err
	}
	stored, err := f.Sync(deadline, enough)
	if err == nil && uint64(had) > 2*stored+staleRowSlack {
		x.term.Post(f.Reset)
		_, err = f.Sync(deadline, enough)
	}
	return err
}

// Sync brings a source's index up to date, off the loop; see [follow.Follower.Sync].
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

// syncDelayed looks twice if anybody had to read meanwhile: a job that falls due moves to the end of its stream, once.
func (x *Index) syncDelayed(deadline time.Time, enough func() bool) error {
	var before, after uint64
	if err := x.term.On(func() { before = x.delayed.Next() }); err != nil {
		return err
	}
	if err := x.syncSide(&x.delayed, &x.delayedRows, deadline, enough); err != nil {
		return err
	}
	if err := x.term.On(func() { after = x.delayed.Next() }); err != nil || after == before {
		return err
	}
	return x.syncSide(&x.delayed, &x.delayedRows, deadline, enough)
}
