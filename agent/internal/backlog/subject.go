package backlog

import (
	"container/heap"
	"container/list"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

// Class is all lines that name their level the same way.
type Class struct {
	Filter string
	Level  int

	subjects int
	waiting  int
	buffered int
	bytes    int

	pos      uint64 // every message before it was read or passed over
	last     uint64 // there may be messages up to it
	batch    int    // of the next read
	reading  bool
	urgent   bool // to be read even if the window is full
	waste    int  // the cost of the latest reads, for as long as they were mostly passed over
	wasteful bool // too much of it to read on
	credit   int  // lines that the next attempt to skip ahead may visit

	// A line with messages is in one of two heaps. The key of an anchored line, which has messages in memory or is behind, is
	// its bound. The bound of a follower is the greater of its key and pos, so advancing pos touches no line.
	anchored, followers subjectHeap
	aside               ordered.Seqs // the messages of all its lines that are set aside

	expected  sequenceSet
	disputed  uint64 // a read may have skipped messages below it; 0: none
	recovered bool   // the search of that range has found a message
	searching bool
}

// Waiting returns the number of the class's waiting messages.
func (c *Class) Waiting() int { return c.waiting }

// Line is the waiting messages of one subject or, where tenants are not told apart, of one class.
type Line struct {
	Name  string
	Class *Class
	Owner any // the host's

	items      []Item        // in memory, ascending
	aside      *ordered.Seqs // see SetAside; nil if there are none
	bytes      int
	cursor     uint64 // every message up to it was read
	skippedTo  uint64 // messages after cursor and up to it were passed over
	last       uint64 // there may be messages up to it
	found      uint64 // the newest message that a search has recovered
	waiting    int
	checkpoint checkpoint
	reading    bool

	lru, refill *list.Element // its places in the backlog's lists, or nil
	heap        *subjectHeap  // nil: in none
	heapIndex   int           // in heap
	key         uint64
}

// Waiting returns the number of the line's waiting messages, read or not.
func (l *Line) Waiting() int { return l.waiting }

// Buffered returns the number of its messages in memory.
func (l *Line) Buffered() int { return len(l.items) }

// Head returns the first message in memory. There must be one.
func (l *Line) Head() *Item { return &l.items[0] }

// Seen returns the sequence up to which every message of the line was read.
func (l *Line) Seen() uint64 {
	if l.isBehind() {
		return l.cursor
	}
	return max(l.cursor, l.Class.pos-1)
}

// Unread reports whether the line may have messages that were not read.
func (l *Line) Unread() bool { return l.last > l.Seen() }

// Idle reports whether the line can be dropped.
func (l *Line) Idle() bool {
	return l.waiting <= 0 && len(l.items) == 0 && l.aside == nil && !l.Unread() && !l.reading
}

func (l *Line) isBehind() bool { return l.skippedTo > l.cursor }

// reindex moves the line to its place in its class's heaps. Call it after each change of its first item, cursor, dropped or last.
func (l *Line) reindex() {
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
			heap.Fix(in, l.heapIndex)
		}
		return
	}
	if l.heap != nil {
		heap.Remove(l.heap, l.heapIndex)
	}
	l.heap, l.key = in, key
	if in != nil {
		heap.Push(in, l)
	}
}

// subjectHeap orders lines by key.
type subjectHeap []*Line

func (h subjectHeap) Len() int           { return len(h) }
func (h subjectHeap) Less(i, j int) bool { return h[i].key < h[j].key }

func (h subjectHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *subjectHeap) Push(x any) {
	l := x.(*Line)
	l.heapIndex = len(*h)
	*h = append(*h, l)
}

func (h *subjectHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return l
}
