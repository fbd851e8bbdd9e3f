package tracker

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/jobindex"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// mostLines bounds the subjects that the queue's index keeps. Jobs on other subjects are read.
	mostLines = 1 << 15
	// recountEvery is the least time between two counts of the index's unfinished rows.
	recountEvery = time.Minute
)

// summary is what the queue's index keeps of a message.
type summary struct {
	stored      int64 // in Unix nanoseconds; 0 if the summary cannot stand in for the message
	fingerprint jobindex.Fingerprint
	delay       bool // the message has a delay header
}

// rowOf summarizes a message. Any field that a lookup or a cancellation needs, and a summary lacks, must rule out its use here.
func rowOf(m *queue.Message) queuedRow {
	row := queuedRow{line: m.Line, id: jobindex.IDOf(m.ID), summary: summary{delay: m.Delay > 0}}
	if m.ID != "" && !m.Stored.IsZero() && m.Expires.IsZero() && m.Delayed == "" && !m.Retried && m.Replaces == nil {
		row.stored, row.fingerprint = m.Stored.UnixNano(), jobindex.FingerprintOf(m.Line, m.ID)
	}
	return row
}

func (x *queuedIndex) keepLine(group jobindex.Group, line string) {
	if x.lines == nil {
		x.lines = map[jobindex.Group]string{}
	}
	if x.lines[group] == "" && len(x.lines) < mostLines {
		x.lines[group] = strings.Clone(line)
	}
}

// DropBelow removes the rows below a sequence.
func (x *queuedIndex) DropBelow(seq uint64) {
	x.Index.DropBelow(seq)
	if x.Len() == 0 {
		x.lines, x.unfinished = nil, 0
	}
}

// finished notes the end of a job. Its row stays until the next sweep.
func (x *queuedIndex) finished(seq uint64) {
	if x.Has(seq) {
		x.unfinished--
	}
}

// recount corrects the count for jobs that left the queue without a decision of their own.
func (x *queuedIndex) recount() {
	x.unfinished, x.counted = 0, time.Now()
	finished := &x.q.State().Finished
	for r := range x.From(0) {
		if !finished.Has(r.Pos) {
			x.unfinished++
		}
	}
}

// accountedFor reports whether the stream has lost just as many messages as the leader knows of. If not, a removal is under way or
// somebody has deleted a job by hand, and a row does not prove that its job exists.
func (t *Tracker) accountedFor() bool {
	agrees := func() bool {
		stored := t.queuedRows.unfinished + t.q.State().Remains.Len()
		return uint64(stored)+t.queued.removed+1 == t.queued.next
	}
	if !agrees() && time.Since(t.queuedRows.counted) > recountEvery {
		t.queuedRows.recount()
	}
	return agrees()
}

// recall rebuilds the message of a waiting job from its row and its id; nil if it has to be read. A read from deep in a backlog makes
// the server load and decompress a block of several MiB. recall runs on the loop, after a sync.
func (t *Tracker) recall(r jobindex.Row[summary], id string) *queue.Message {
	line := t.queuedRows.lines[r.Group]
	if r.Value.stored == 0 || r.Value.delay || r.Value.fingerprint != jobindex.FingerprintOf(line, id) {
		return nil
	}
	if t.q.Definition().TTL > 0 || !t.q.Waits(r.Pos) || !t.accountedFor() {
		return nil
	}
	return &queue.Message{Seq: r.Pos, Stored: time.Unix(0, r.Value.stored).UTC(), Line: line, ID: id}
}

// messageAt returns the message at a place in the queue; nil if there is none.
func (t *Tracker) messageAt(r ref) (*queue.Message, error) {
	if r.recalled != nil {
		return r.recalled, nil
	}
	return t.message(r.seq)
}
