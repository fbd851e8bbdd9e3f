package queue

import (
	"cmp"
	"slices"
)

// auditStep bounds how many settled sequences one step of a search passes.
const auditStep = 1 << 16

// Audit compares what was read with what the stream's leader says it holds. Where they differ, [Queue.Reads] searches the range at
// the stream's leader, and skipped messages are delivered late.
func (q *Queue) Audit() {
	if !q.listed {
		return
	}
	begins := q.readUpTo(q.known + 1)
	for _, c := range q.classes {
		if c.ledger.Disputes(begins[c.filter]) {
			c.disputed = max(c.disputed, begins[c.filter])
		}
	}
}

// search returns the next read of a class's disputed range.
func (q *Queue) search(c *class) (r Read, ok bool) {
	if c.disputed == 0 || c.searching || q.bytes >= 2*windowBytes {
		return r, false
	}
	from := max(c.ledger.Clear(c.disputed), q.state.Finished.Floor(), 1)
	for end := min(from+auditStep, c.disputed); from < end && !q.Waits(from); {
		from++
	}
	c.ledger.Searched(min(from, c.disputed))
	if from >= c.disputed {
		c.disputed = 0
		return r, false
	}
	c.searching = true
	return Read{Filter: c.filter, From: from, Max: 1, Sure: true, upTo: c.disputed - 1, class: c}, true
}

// gotSearch takes the answer of the stream's leader, and puts a skipped message in its place in the window.
func (q *Queue) gotSearch(r Read, messages []*Message, complete bool) {
	c := r.class
	c.searching = false
	if q.byClass[c.filter] != c || len(messages) == 0 && !complete {
		return
	}
	if len(messages) == 0 || messages[0].Seq > r.upTo {
		c.ledger.Searched(r.upTo + 1)
		return
	}
	m := messages[0]
	c.ledger.Searched(m.Seq + 1)
	if !q.Waits(m.Seq) {
		return
	}
	l := q.lineOf(m.Line)
	i, there := slices.BinarySearchFunc(l.read[l.head:], m.Seq, func(o *Message, seq uint64) int { return cmp.Compare(o.Seq, seq) })
	if !there {
		l.read = slices.Insert(l.read, l.head+i, m)
		l.cursor = max(l.cursor, m.Seq)
		q.buffered++
		q.bytes += m.Size
		q.refresh(l.share)
	}
}
