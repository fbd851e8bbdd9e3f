package backlog

import (
	"cmp"
	"math"

	"github.com/fairlead/fairlead/internal/base/heap"
)

// Bound returns the sequence of the subject's first waiting message. If that message has not been read yet, Bound
// returns the lowest sequence that the message can have. ok is false if the subject has no messages. Bound ignores the
// messages that [Backlog.SetAside] has passed over.
func (l *Subject) Bound() (seq uint64, ok bool) {
	if len(l.items) > 0 {
		return l.items[0].Seq, true
	}
	return l.Seen() + 1, l.Unread()
}

// firstFollower returns the follower whose next message could be the oldest, or nil if there is no follower. A follower
// is a subject that has no messages in memory, and that gets them from the next read of the whole class.
//
// While it searches, firstFollower removes the subjects without unread messages from the heap of followers. If it
// reaches its work limit, it returns such a subject instead. That is safe, because no other follower can have a message
// below that subject's lowest possible sequence.
func (c *Class) firstFollower() *Subject {
	for steps := 0; c.pos <= c.last && len(c.followers) > 0; steps++ {
		l := c.followers[0]
		if l.Unread() || steps == maxSubjectsPerStep {
			return l
		}
		l.reindex()
	}
	return nil
}

// First locates the oldest waiting message among the class's subjects. That message might not have been read yet, so
// First returns the subject that could hold it, and the lowest sequence that it can have. The subject is nil if the
// class has no messages.
func (c *Class) First() (*Subject, uint64) {
	l, bound := c.firstFollower(), uint64(math.MaxUint64)
	if l != nil {
		bound = l.Seen() + 1
	}
	if len(c.anchored) > 0 && c.anchored[0].key <= bound {
		return c.anchored[0], c.anchored[0].key
	}
	return l, bound
}

// Begin returns the lowest sequence at which a message of a class (a set of subjects at one priority level) could be
// waiting. The result is based only on reading ahead, which can skip a message. So use [Backlog.ClearedBelow] instead
// to decide what to delete.
func (b *Backlog) Begin(c *Class) uint64 {
	_, bound := c.First()
	if c.HasUnreadPool() {
		bound = min(bound, c.pos)
	}
	return min(bound, b.known+1, cmp.Or(c.aside.Next(0), bound))
}

// pin protects buffered messages from eviction while a [Walk] waits for a read from the stream. It protects the
// messages with a sequence of at most upTo, in its own priority level and in all levels of lower priority.
type pin struct {
	level int
	upTo  uint64
}

// Walk iterates over the waiting messages of a priority level, oldest first, without removing them. Visiting k messages
// takes O(k log k) time, regardless of the number of subjects. A Walk is valid until the backlog changes.
type Walk struct {
	b      *Backlog
	level  int
	single bool // the walk covers only one subject
	next   frontier
}

// walkStep is a position in a subject that a [Walk] has yet to visit.
type walkStep struct {
	seq    uint64
	line   *Subject
	offset int  // an index into the subject's items; beyond them, the message is unread
	parent bool // visiting it adds the subject's children in the class's heap
}

// Walk returns an iterator over the waiting messages of a priority level. If a subject is given, the iterator covers
// just that subject. With nil, it covers all subjects of the level.
func (b *Backlog) Walk(level int, only *Subject) *Walk {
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
			stepOrder.Push(&w.next, walkStep{seq: l.Seen() + 1, line: l})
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
	stepOrder.Push(&w.next, s)
}

// Peek returns the next message without advancing. If that message has not been read yet, m is nil and seq is the
// lowest sequence that it can have. ok is false at the end of the walk.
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

// Next advances past the message that Peek returned.
func (w *Walk) Next() {
	s := stepOrder.Pop(&w.next)
	w.b.pinned = pin{w.level, max(w.b.pinned.upTo, s.seq)}
	w.add(walkStep{line: s.line, offset: s.offset + 1})
	lines := s.line.Class.anchored
	for i := 2*s.line.heapIndex + 1; s.parent && i < min(2*s.line.heapIndex+3, len(lines)); i++ {
		w.add(walkStep{line: lines[i], parent: true})
	}
}

// Fetch requests a read of the unread message at which Peek stopped. The messages that the walk has already visited
// stay in memory until [Backlog.Unpin] is called.
func (w *Walk) Fetch() {
	s := w.next[0]
	w.b.pinned = pin{w.level, max(w.b.pinned.upTo, s.seq)}
	if c := s.line.Class; !w.single && !s.line.isBehind() && s.seq == c.pos {
		c.urgent = true // any subject that follows the class may have the oldest message
		return
	}
	w.b.ReadNow(s.line)
}

// Unpin allows the messages that a [Walk] has visited to be evicted from memory again.
func (b *Backlog) Unpin() { b.pinned = pin{} }

// frontier is a min-heap of the positions that a [Walk] can visit next, ordered by sequence.
type frontier = []walkStep

var stepOrder = heap.Order[walkStep]{
	Less: func(a, b walkStep) bool { return a.seq < b.seq },
}
