package backlog

import (
	"cmp"
	"container/heap"
	"math"
)

// Bound returns the sequence of a line's first message or, if that is unread, the lowest that it can be. ok is false for a line
// without messages. Messages that are set aside do not count.
func (l *Line) Bound() (seq uint64, ok bool) {
	if len(l.items) > 0 {
		return l.items[0].Seq, true
	}
	return l.Seen() + 1, l.Unread()
}

// firstFollower returns the follower with the lowest bound, or nil. A follower runs out of messages when its class passes them,
// and leaves the heap only here. If there are too many of those for one step, it returns one of them: its bound is still a lower one.
func (c *Class) firstFollower() *Line {
	for steps := 0; c.pos <= c.last && len(c.followers) > 0; steps++ {
		l := c.followers[0]
		if l.Unread() || steps == maxSubjectsPerStep {
			return l
		}
		l.reindex()
	}
	return nil
}

// First returns the line of a class with the lowest bound, and that bound; nil if no line has messages.
func (c *Class) First() (*Line, uint64) {
	l, bound := c.firstFollower(), uint64(math.MaxUint64)
	if l != nil {
		bound = l.Seen() + 1
	}
	if len(c.anchored) > 0 && c.anchored[0].key <= bound {
		return c.anchored[0], c.anchored[0].key
	}
	return l, bound
}

// Begin returns where the waiting messages of a class begin at the earliest, according to the reads.
func (b *Backlog) Begin(c *Class) uint64 {
	_, bound := c.First()
	return min(bound, b.known+1, cmp.Or(c.aside.Next(0), bound))
}

// pin keeps the messages that a walk has passed in memory while it waits for a read: those of a level and all lower ones, up
// to a sequence.
type pin struct {
	level int
	upTo  uint64
}

// Walk visits the waiting messages of a level, oldest first, without changing them. k steps cost O(k log k), however many
// lines there are. It is valid until the backlog changes.
type Walk struct {
	b      *Backlog
	level  int
	single bool // through one line
	next   frontier
}

// walkStep is a place that a walk has yet to visit.
type walkStep struct {
	seq    uint64
	line   *Line
	offset int  // in the line's items; past them, the message is unread
	parent bool // its children in the class's heap come after it
}

// Walk starts a walk through a level, or through one of its lines if only is not nil.
func (b *Backlog) Walk(level int, only *Line) *Walk {
	w := &Walk{b: b, level: level, single: only != nil}
	if only != nil {
		w.add(walkStep{line: only})
		return w
	}
	for _, c := range b.classes {
		if c.Level != level {
			continue
		}
		if l := c.firstFollower(); l != nil {
			heap.Push(&w.next, walkStep{seq: l.Seen() + 1, line: l})
		}
		if len(c.anchored) > 0 {
			w.add(walkStep{line: c.anchored[0], parent: true})
		}
	}
	return w
}

func (w *Walk) add(s walkStep) {
	switch {
	case s.offset < len(s.line.items):
		s.seq = s.line.items[s.offset].Seq
	case s.line.Unread():
		s.seq = s.line.Seen() + 1
	default:
		return
	}
	heap.Push(&w.next, s)
}

// Peek returns the next message. If that is unread, m is nil and seq is the lowest that it can be. ok is false at the end.
func (w *Walk) Peek() (m *Item, seq uint64, ok bool) {
	for len(w.next) > 0 {
		s := w.next[0]
		if s.offset >= len(s.line.items) {
			return nil, s.seq, true
		}
		if w.b.host.Waits(s.seq) {
			return &s.line.items[s.offset], s.seq, true
		}
		w.Next()
	}
	return nil, 0, false
}

// Next passes the message that Peek has returned.
func (w *Walk) Next() {
	s := heap.Pop(&w.next).(walkStep)
	w.b.pinned = pin{w.level, max(w.b.pinned.upTo, s.seq)}
	w.add(walkStep{line: s.line, offset: s.offset + 1})
	lines := s.line.Class.anchored
	for i := 2*s.line.heapIndex + 1; s.parent && i < min(2*s.line.heapIndex+3, len(lines)); i++ {
		w.add(walkStep{line: lines[i], parent: true})
	}
}

// Fetch has the unread message read at which Peek has stopped. The messages before it stay in memory until [Backlog.Unpin].
func (w *Walk) Fetch() {
	s := w.next[0]
	w.b.pinned = pin{w.level, max(w.b.pinned.upTo, s.seq)}
	if c := s.line.Class; !w.single && !s.line.isBehind() && s.seq == c.pos {
		c.urgent = true // any follower may have the oldest message
		return
	}
	w.b.Need(s.line)
}

// Unpin releases the messages that walks have passed.
func (b *Backlog) Unpin() { b.pinned = pin{} }

type frontier []walkStep

func (f frontier) Len() int           { return len(f) }
func (f frontier) Less(i, j int) bool { return f[i].seq < f[j].seq }
func (f frontier) Swap(i, j int)      { f[i], f[j] = f[j], f[i] }
func (f *frontier) Push(x any)        { *f = append(*f, x.(walkStep)) }

func (f *frontier) Pop() any {
	last := len(*f) - 1
	s := (*f)[last]
	*f = (*f)[:last]
	return s
}
