package idkeeper

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// queuedRow holds the fields of a queue's message that are needed to index it.
type queuedRow struct {
	subject, kindName string
	id                jobindex.ID
	summary
}

// queuedIndex indexes the unfinished jobs in the queue's own stream, grouped by tenant and priority level.
type queuedIndex struct {
	jobindex.Index[summary]
	q           *queue.Queue
	subjects    map[jobindex.Group]string // the first subject seen in each group
	kinds       []string
	kindNumbers map[string]kindNumber
	unfinished  int       // the number of rows whose jobs are unfinished
	counted     time.Time // when the last recount finished
	recount     *recount  // nil unless a recount is running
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

// sideRow is the index row of a delayed job or a dead letter. For a dead letter, Value is the sequence that the job had
// in the queue. A nil *sideRow stands for a message in those streams that is not a job, and is not indexed.
type sideRow = jobindex.Row[uint64]

// sideIndex indexes delayed jobs or dead letters. Any agent can remove these without telling the leader, so a row can
// be stale.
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
