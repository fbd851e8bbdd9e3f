package backlog

import (
	"cmp"
	"slices"
)

// maxKeptPerTrim bounds how many lines one trim passes because they must keep their messages.
const maxKeptPerTrim = 256

// Limit returns how many bytes may be read ahead.
func (b *Backlog) Limit() int { return b.limit }

// SetLimit changes how many bytes may be read ahead, and lets go of what is too much.
func (b *Backlog) SetLimit(bytes int) {
	if bytes != b.limit {
		b.limit = bytes
		b.trim(nil)
	}
}

// freeBytes is how many more bytes may be asked for in advance.
func (b *Backlog) freeBytes() int { return b.limit - b.bytes - b.reserved }

// insert puts a message at a position among those of its line.
func (b *Backlog) insert(l *Line, at int, m Item) {
	l.cursor = max(l.cursor, m.Seq)
	if l.IsAside(m.Seq) { // the line is being read again from before it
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

// Pop takes the first message of a line out of the window.
func (b *Backlog) Pop(l *Line) {
	b.addUsage(l, -1, -l.items[0].Size)
	l.items[0] = Item{}
	l.items = l.items[1:] // the next growth leaves the used part of the array behind
	b.touch(l)
	if (l.isBehind() || l.Class.wasteful) && b.needsRefill(l) {
		b.queueRefill(l) // its class does not bring more
	}
}

func (b *Backlog) addUsage(l *Line, messages, bytes int) {
	b.buffered += messages
	l.Class.buffered += messages
	b.bytes += bytes
	l.Class.bytes += bytes
	l.bytes += bytes
}

// touch updates the indexes after messages have left a line's memory.
func (b *Backlog) touch(l *Line) {
	if len(l.items) == 0 {
		b.lru.Remove(l.lru)
		l.items, l.lru = nil, nil
	} else {
		b.lru.MoveToBack(l.lru)
	}
	l.reindex()
}

// evict lets go of a line's messages from a position on. The line is behind afterwards, and its bound does not change.
func (b *Backlog) evict(l *Line, from int) {
	if from >= len(l.items) {
		return
	}
	newest := l.items[len(l.items)-1].Seq
	l.cursor = l.items[from].Seq - 1
	l.skippedTo = max(l.skippedTo, newest)
	l.last = max(l.last, newest)
	for _, m := range l.items[from:] {
		b.addUsage(l, -1, -m.Size)
	}
	l.items = slices.Delete(l.items, from, len(l.items))
	b.touch(l)
}

// trim sheds the least recently used lines while the window is over its limit by more than half. The line that was just read
// keeps its first message, so that a message of any size gets delivered.
func (b *Backlog) trim(read *Line) {
	for kept := 0; b.bytes > b.limit+b.limit/2 && kept < min(maxKeptPerTrim, b.lru.Len()); {
		l := b.lru.Front().Value.(*Line)
		keepUpTo := l.found // a second read could skip it again, and the ledger has been satisfied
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

// position returns where a sequence is, or belongs, among the line's messages in memory.
func (l *Line) position(seq uint64) (at int, there bool) {
	return slices.BinarySearchFunc(l.items, seq, func(m Item, seq uint64) int { return cmp.Compare(m.Seq, seq) })
}
