package idkeeper

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// maxCachedSubjects limits the subjects that the queue's index caches. Jobs on other subjects have to be read from the
// stream.
const maxCachedSubjects = 1 << 15

// summary holds the few attributes of a message that the queue's index stores. For a simple job, they are enough to
// answer a lookup without a read.
type summary struct {
	stored      int64 // in Unix nanoseconds; 0 if the message has to be read
	fingerprint jobindex.Fingerprint
	delay       bool // the message has a delay header
	kind        kindNumber
}

// kindNumber is a compact code for a job's kind: its position in the index's list of kinds, counted from 1. Zero means
// that the job has no kind.
type kindNumber uint16

// otherKind is the code for every kind that first appeared after the index's list of kinds was full.
const otherKind kindNumber = 1 << 12

// numberOf returns the code for a kind, and assigns one if the kind is new. It returns otherKind if no code is left.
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

// kindOf returns the kind that the code n stands for. n must not be otherKind.
func (x *queuedIndex) kindOf(n kindNumber) string {
	if n == 0 {
		return ""
	}
	return x.kinds[n-1]
}

// rowOf builds the index row for a message. For a simple job, the row holds everything that a lookup or a cancellation
// needs, and rowOf marks it as usable in place of the message.
//
// When you add a message field that lookups or cancellations need, and the row does not store it, extend the condition
// in this function. Messages with that field are then read from the stream.
func rowOf(m *queue.Message) queuedRow {
	row := queuedRow{subject: m.Line, kindName: m.Kind, id: jobindex.IDOf(m.ID), delay: m.Delay > 0}
	if m.ID != "" && !m.Stored.IsZero() && m.Expires.IsZero() && m.Delayed == "" && !m.Retried && m.Replaces == nil && m.Lock == "" && m.RerunOf == "" {
		row.stored, row.fingerprint = m.Stored.UnixNano(), jobindex.FingerprintOf(m.Line, m.ID)
	}
	return row
}

// cacheSubject remembers the first subject seen for a tenant and priority level, unless the cache is full.
func (x *queuedIndex) cacheSubject(group jobindex.Group, line string) {
	if x.subjects == nil {
		x.subjects = map[jobindex.Group]string{}
	}
	if x.subjects[group] == "" && len(x.subjects) < maxCachedSubjects {
		x.subjects[group] = strings.Clone(line)
	}
}

// DropBelow removes the rows below sequence seq. If no row is left, it also clears the caches and counters.
func (x *queuedIndex) DropBelow(seq uint64) {
	x.Index.DropBelow(seq)
	if x.Len() == 0 {
		x.subjects, x.kinds, x.kindNumbers, x.unfinished, x.recount = nil, nil, nil, 0, nil
	}
}

// rebuildMessage reconstructs the message of a waiting job from its index row and its id. It returns nil if the message
// has to be read from the stream instead. Avoiding the read matters, because a read from deep in a backlog makes the
// server load and decompress a block of several MiB. Call it on the event loop, after a sync.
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
