package backlog

import "cmp"

// checkpoint is a line's own ledger, which costs no memory per message. When as many messages up to a sequence have left as were
// counted there, none can have been skipped.
type checkpoint struct {
	cleared   uint64 // no message of the line waits below it
	upTo      uint64
	remaining int // messages up to upTo that still wait
}

// Cleared returns the sequence below which the reads and the stream's leader agree that no message of a class waits.
func (b *Backlog) Cleared(c *Class) uint64 { return c.expected.clearedBelow(b.Begin(c)) }

// LineCleared is like [Backlog.Cleared] for one line. nil is a line that was dropped, which takes the same agreement.
func (b *Backlog) LineCleared(l *Line) uint64 {
	below := b.known + 1
	if l == nil {
		return below
	}
	if l.waiting != 0 {
		below = l.checkpoint.cleared
	}
	if bound, ok := l.Bound(); ok {
		below = min(below, bound)
	}
	return min(below, cmp.Or(l.NextAside(0), below))
}

// Audit compares the reads with the ledgers. Where they differ, [Backlog.Reads] searches the range. Nothing below floor waits.
func (b *Backlog) Audit(floor uint64) {
	b.floor = floor
	for _, c := range b.classes {
		if begin := b.Begin(c); b.listed && c.expected.contradicts(begin) {
			c.disputed = max(c.disputed, begin)
		}
	}
}

// TakeWriteOff reports whether a search has ended since the last call without finding what the ledger expected.
func (b *Backlog) TakeWriteOff() bool {
	wroteOff := b.wroteOff
	b.wroteOff = false
	return wroteOff
}

// appendSearchRead adds the next read of a class's disputed range.
func (b *Backlog) appendSearchRead(reads []Read, c *Class) []Read {
	if c.disputed == 0 || c.searching || c.bytes >= 2*b.limit {
		return reads
	}
	from := b.nextWaiting(max(c.expected.clearedBelow(c.disputed), b.floor, 1), c.disputed)
	c.expected.markSearched(min(from, c.disputed))
	if from >= c.disputed {
		b.wroteOff = b.wroteOff || !c.recovered
		c.disputed, c.recovered = 0, false
		return reads
	}
	c.searching = true
	return append(reads, Read{Filter: c.Filter, From: from, Max: 1, Last: c.disputed - 1, Sure: true, upTo: c.disputed - 1, class: c})
}

// handleSearchRead takes the answer of the stream's leader, and puts a skipped message in its place in the window.
func (b *Backlog) handleSearchRead(r *Read, items []Item, complete bool) {
	c := r.class
	c.searching = false
	switch {
	case len(items) == 0 && !complete, c.expected.searched < r.From: // failed, or a listing has started the ledger anew
		return
	case len(items) == 0 || items[0].Seq > r.upTo:
		c.expected.markSearched(r.upTo + 1)
		return
	}
	m := items[0]
	c.expected.markSearched(m.Seq + 1)
	if !b.host.Waits(m.Seq) {
		return
	}
	c.recovered = true
	l := b.host.LineOf(m.Subject)
	l.found = max(l.found, m.Seq)
	if at, there := l.position(m.Seq); !there {
		b.insert(l, at, m)
	}
}
