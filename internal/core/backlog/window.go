package backlog

import (
	"cmp"
	"slices"
)

// maxKeptPerTrim limits how many subjects with unevictable messages one call of trim visits.
const maxKeptPerTrim = 256

// Limit returns how many bytes may be read ahead.
func (b *Backlog) Limit() int { return b.limit }

// SetLimit changes how many bytes may be read ahead. It evicts buffered messages if they exceed the new limit by more
// than half.
func (b *Backlog) SetLimit(bytes int) {
	if bytes != b.limit {
		b.limit = bytes
		b.trim(nil)
	}
}

// freeBytes returns how many more bytes can be read ahead. That is the limit, minus the buffered messages and the
// expected results of the reads in flight.
func (b *Backlog) freeBytes() int { return b.limit - b.bytes - b.reserved }

// insert adds a message to the subject's buffer at the given index, and advances the subject's read cursor. It does not
// buffer a message that [Backlog.SetAside] has passed over.
func (b *Backlog) insert(l *Subject, at int, m Item) {
	l.cursor = max(l.cursor, m.Seq)
	if l.IsAside(m.Seq) { // the subject is being read again from an earlier sequence
		l.reindex()
		return
	}
	l.items = slices.Insert(l.items, at, m)
	b.addUsage(l, 1, m.Size)
	if l.lru == nil {
		l.lru = b.lru.PushBack(l)
	}
	if at == 0 {
		l.reindex()
		b.notifyChanged(l)
	}
}

// Pop removes the subject's first message from memory. If the subject's buffer then runs low, and reading all subjects
// together would not refill it, Pop queues the subject to be read by itself.
func (b *Backlog) Pop(l *Subject) {
	b.addUsage(l, -1, -l.items[0].Size)
	l.items[0] = Item{}
	l.items = l.items[1:] // the next reallocation frees the consumed part of the array
	b.touch(l)
	if (l.isBehind() || l.Class.wasteful) && b.needsRefill(l) {
		b.queueRefill(l) // class reads will not refill this subject
	}
}

func (b *Backlog) addUsage(l *Subject, messages, bytes int) {
	b.buffered += messages
	l.Class.buffered += messages
	b.bytes += bytes
	l.Class.bytes += bytes
	l.bytes += bytes
}

// touch updates the subject's position in the LRU list and in its class's heaps, after messages were removed from its
// buffer.
func (b *Backlog) touch(l *Subject) {
	if len(l.items) == 0 {
		b.lru.Remove(l.lru)
		l.items, l.lru = nil, nil
	} else {
		b.lru.MoveToBack(l.lru)
	}
	l.reindex()
}

// evict frees memory by dropping the end of a subject's buffer, starting at the given index. It rewinds the subject's
// read cursor, so that the dropped messages are read again. The result of [Subject.Bound] does not change, so the
// tenant keeps its place in the order of delivery.
func (b *Backlog) evict(l *Subject, from int) {
	if from >= len(l.items) {
		return
	}
	newest := l.items[len(l.items)-1].Seq
	l.cursor = l.items[from].Seq - 1
	l.skippedTo = max(l.skippedTo, newest)
	l.extendTo(newest)
	for _, m := range l.items[from:] {
		b.addUsage(l, -1, -m.Size)
	}
	l.items = slices.Delete(l.items, from, len(l.items))
	b.touch(l)
}

// trim evicts buffered messages while they exceed the read-ahead limit by more than half. It starts with the least
// recently used subjects.
//
// The argument is the subject that was just read, or nil. That subject keeps its first message, so that even a message
// larger than the limit can be delivered.
func (b *Backlog) trim(read *Subject) {
	for kept := 0; b.bytes > b.limit+b.limit/2 && kept < min(maxKeptPerTrim, b.lru.Len()); {
		l := b.lru.Front().Value.(*Subject)
		// Keep the messages that a search recovered. A second read could skip them again, and the sequence set no
		// longer expects them.
		keepUpTo := l.found
		if l.Class.Level >= b.pinned.level {
			keepUpTo = max(keepUpTo, b.pinned.upTo)
		}
		if l == read {
			keepUpTo = max(keepUpTo, l.items[0].Seq)
		}
		from, _ := l.position(keepUpTo + 1)
		b.lru.MoveToBack(l.lru)
		b.evict(l, from)
		if from > 0 {
			kept++
		}
	}
}

// position returns the index of seq in the subject's buffer, and whether it is there. If it is not, the index is where
// it would be inserted.
func (l *Subject) position(seq uint64) (at int, there bool) {
	return slices.BinarySearchFunc(l.items, seq, func(m Item, seq uint64) int { return cmp.Compare(m.Seq, seq) })
}
