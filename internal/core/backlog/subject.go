package backlog

import (
	"container/list"

	"github.com/fairlead/fairlead/internal/base/heap"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// Class is a set of subjects that belong to one priority level, and that spell this level in the same way in their
// names. One subject filter matches them all, so their messages can be read together in arrival order.
type Class struct {
	Filter string
	Level  int

	subjects int // including the pooled ones
	waiting  int
	buffered int
	bytes    int

	pos      uint64 // every message before this sequence was read or skipped
	last     uint64 // the class may have messages up to this sequence
	batch    int    // the number of messages that the next read requests
	reading  bool
	urgent   bool // read the class even if the window is full
	waste    int  // the total cost of the latest consecutive reads that were mostly skipped
	wasteful bool // waste is so high that class reads should stop
	credit   int  // how many subjects the next call of skipAhead may visit

	// A subject with messages is in one of two heaps, ordered by the lowest sequence that its first message can have
	// (its bound). An anchored subject has messages in memory or is behind, and its heap key is its bound. A follower
	// gets its messages from the next class read. Its bound is the greater of its key and pos, so advancing pos needs
	// no heap update.
	anchored, followers subjectHeap
	aside               ordered.Seqs // the set-aside messages of all its subjects

	pooled     int    // see pool.go
	pooledLast uint64 // the pooled subjects may have messages up to this sequence

	expected  sequenceSet
	disputed  uint64 // a read may have skipped messages below this sequence; 0 if not
	recovered bool   // the search of the disputed range has found a message
	searching bool
}

// Waiting returns the number of the class's waiting messages.
func (c *Class) Waiting() int { return c.waiting }

// Subject holds the waiting messages of one NATS subject, in order. If the queue does not schedule tenants separately,
// the subject is a wildcard that matches all subjects of a [Class].
type Subject struct {
	Name  string
	Class *Class
	Owner any // opaque data of the host

	items      []Item        // the messages in memory, in sequence order
	aside      *ordered.Seqs // see SetAside; nil if there are none
	bytes      int
	cursor     uint64 // every message up to this sequence was read
	skippedTo  uint64 // messages after cursor and up to this sequence were skipped
	last       uint64 // the subject may have messages up to this sequence
	found      uint64 // the newest message that a search has recovered
	waiting    int
	checkpoint checkpoint
	reading    bool
	sole       bool // it is certain that only one message up to last waits

	lru, refill *list.Element // its elements in the backlog's lists, or nil
	heap        *subjectHeap  // the heap that contains it, or nil
	heapIndex   int
	key         uint64
}

// Waiting returns the number of the subject's waiting messages, including those that have not been read.
func (l *Subject) Waiting() int { return l.waiting }

// Buffered returns the number of the subject's messages that are in memory.
func (l *Subject) Buffered() int { return len(l.items) }

// Head returns the subject's first message in memory. It panics if there is none.
func (l *Subject) Head() *Item { return &l.items[0] }

// Front returns up to n of the subject's first messages in memory. The caller must not change or keep them.
func (l *Subject) Front(n int) []Item { return l.items[:min(n, len(l.items))] }

// Seen returns the sequence up to which every message of the subject has been read.
func (l *Subject) Seen() uint64 {
	if l.isBehind() {
		return l.cursor
	}
	return max(l.cursor, l.Class.pos-1)
}

// Unread reports whether the stream may have messages on this subject that have not been read yet.
func (l *Subject) Unread() bool { return l.last > l.Seen() }

// Idle reports whether the subject has no waiting messages and no read in flight, so that it can be dropped.
func (l *Subject) Idle() bool {
	return l.waiting <= 0 && len(l.items) == 0 && l.aside == nil && !l.Unread() && !l.reading
}

// extendTo records that the subject may have messages up to seq.
func (l *Subject) extendTo(seq uint64) {
	if seq > l.last {
		l.last, l.sole = seq, false
	}
}

// isBehind reports whether some of the subject's messages were skipped during a read or evicted from memory. The
// subject must then be read by itself until it has caught up with the other subjects of its [Class].
func (l *Subject) isBehind() bool { return l.skippedTo > l.cursor }

// reindex updates the subject's place in the two heaps by which its [Class] finds the oldest message. Call it after any
// change to the subject's first buffered message, or to the fields cursor, skippedTo or last.
func (l *Subject) reindex() {
	var in *subjectHeap
	key := l.cursor + 1
	switch {
	case len(l.items) > 0:
		in, key = &l.Class.anchored, l.items[0].Seq
	case !l.Unread():
	case l.isBehind():
		in = &l.Class.anchored
	default:
		in = &l.Class.followers
	}
	if in == l.heap {
		if in != nil && key != l.key {
			l.key = key
			subjectOrder.Fix(*in, l.heapIndex)
		}
		return
	}
	if l.heap != nil {
		subjectOrder.Remove(l.heap, l.heapIndex)
	}
	l.heap, l.key = in, key
	if in != nil {
		subjectOrder.Push(in, l)
	}
}

// subjectHeap is a min-heap of subjects, ordered by their key field.
type subjectHeap = []*Subject

var subjectOrder = heap.Order[*Subject]{
	Less:  func(a, b *Subject) bool { return a.key < b.key },
	Moved: func(x *Subject, i int) { x.heapIndex = i },
}
