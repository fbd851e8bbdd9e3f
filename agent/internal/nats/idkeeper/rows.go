package idkeeper

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
	"github.com/fairlead/fairlead/agent/queue"
)

// queuedRow is what the index takes from a message of the queue.
type queuedRow struct {
	subject, kindName string
	id                jobindex.ID
	summary
}

// queuedIndex holds the unfinished jobs of the queue's own stream, grouped by tenant and level.
type queuedIndex struct {
	jobindex.Index[summary]
	q           *queue.Queue
	subjects    map[jobindex.Group]string // the first subject seen in each group
	kinds       []string
	kindNumbers map[string]kindNumber
	unfinished  int       // rows
	counted     time.Time // of the last recount
	recount     *recount  // nil unless one is under way
}

func (x *queuedIndex) Add(seq uint64, r queuedRow) {
	if !x.q.State().Finished.Has(seq) {
		at := queue.AddressOf(x.q.Definition(), r.subject)
		group := jobindex.GroupOf(at.Key, at.Level)
		r.kind = x.numberOf(r.kindName)
		x.Index.Add(jobindex.Row[summary]{Pos: seq, Group: group, ID: r.id, Value: r.summary})
		x.cacheSubject(group, r.subject)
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

func (x *Index) parseQueued(s *wire.Stored) queuedRow {
	row := rowOf(x.Parse(s))
	for name := range s.Header {
		row.delay = row.delay || headers.IsDelay(name)
	}
	return row
}

func (x *Index) parseDelayed(s *wire.Stored) *sideRow {
	d, ok := names.ParseDelayed(strings.TrimPrefix(s.Subject, x.Names.DelayPrefix(x.name)))
	if !ok {
		return nil
	}
	key, _ := names.DecodeKey(d.Token)
	return &sideRow{Pos: s.Seq, Group: jobindex.GroupOf(key, 0), ID: jobindex.IDOf(headers.ReadOwn(s.Header).ID)}
}

func (x *Index) parseDead(s *wire.Stored) *sideRow {
	d, ok := x.Dead.Describe(x.name, s)
	if !ok {
		return nil
	}
	return &sideRow{Pos: s.Seq, Group: jobindex.GroupOf(d.Key, 0), ID: jobindex.IDOf(d.ID), Value: d.Seq}
}
