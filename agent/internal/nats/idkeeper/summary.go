package idkeeper

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/jobindex"
	"github.com/fairlead/fairlead/agent/queue"
)

// maxCachedSubjects bounds the subjects that the queue's index keeps. Jobs on other subjects are read.
const maxCachedSubjects = 1 << 15

// summary is what the queue's index keeps of a message.
type summary struct {
	stored      int64 // in Unix nanoseconds; 0 if the summary cannot stand in for the message
	fingerprint jobindex.Fingerprint
	delay       bool // the message has a delay header
	kind        kindNumber
}

// kindNumber is the place of a kind in the index's list, from 1; 0 is no kind.
type kindNumber uint16

// otherKind stands for all that came when the list was full.
const otherKind kindNumber = 1 << 12

func (x *queuedIndex) numberOf(kind string) kindNumber {
	n, known := x.kindNumbers[kind]
	switch {
	case known || kind == "":
		return n
	case len(x.kinds)+1 == int(otherKind):
		return otherKind
	case x.kindNumbers == nil:
		x.kindNumbers = map[string]kindNumber{}
	}
	x.kinds = append(x.kinds, strings.Clone(kind))
	n = kindNumber(len(x.kinds))
	x.kindNumbers[x.kinds[n-1]] = n
	return n
}

// kindOf is the inverse of numberOf, but for otherKind.
func (x *queuedIndex) kindOf(n kindNumber) string {
	if n == 0 {
		return ""
	}
	return x.kinds[n-1]
}

// rowOf summarizes a message. Any field that a lookup or a cancellation needs, and a summary lacks, must rule out its use here.
func rowOf(m *queue.Message) queuedRow {
	row := queuedRow{subject: m.Line, kindName: m.Kind, id: jobindex.IDOf(m.ID), summary: summary{delay: m.Delay > 0}}
	if m.ID != "" && !m.Stored.IsZero() && m.Expires.IsZero() && m.Delayed == "" && !m.Retried && m.Replaces == nil && m.Lock == "" {
		row.stored, row.fingerprint = m.Stored.UnixNano(), jobindex.FingerprintOf(m.Line, m.ID)
	}
	return row
}

func (x *queuedIndex) cacheSubject(group jobindex.Group, line string) {
	if x.subjects == nil {
		x.subjects = map[jobindex.Group]string{}
	}
	if x.subjects[group] == "" && len(x.subjects) < maxCachedSubjects {
		x.subjects[group] = strings.Clone(line)
	}
}

// DropBelow removes the rows below a sequence.
func (x *queuedIndex) DropBelow(seq uint64) {
	x.Index.DropBelow(seq)
	if x.Len() == 0 {
		x.subjects, x.kinds, x.kindNumbers, x.unfinished, x.recount = nil, nil, nil, 0, nil
	}
}

// rebuildMessage rebuilds the message of a waiting job from its row and its id; nil if it has to be read. A read from deep in a backlog makes
// the server load and decompress a block of several MiB. recall runs on the loop, after a sync.
func (x *Index) rebuildMessage(r jobindex.Row[summary], id string) *queue.Message {
	line := x.queuedRows.subjects[r.Group]
	if r.Value.stored == 0 || r.Value.delay || r.Value.kind == otherKind || r.Value.fingerprint != jobindex.FingerprintOf(line, id) {
		return nil
	}
	if x.q.Definition().TTL > 0 || !x.q.Waits(r.Pos) || !x.removalsAccountedFor() {
		return nil
	}
	return &queue.Message{Seq: r.Pos, Stored: time.Unix(0, r.Value.stored).UTC(), Line: line, ID: id, Kind: x.queuedRows.kindOf(r.Value.kind)}
}
