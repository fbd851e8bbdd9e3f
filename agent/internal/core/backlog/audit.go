package backlog

import "cmp"

// checkpoint proves that reads have skipped no message of a subject, without using memory for each message. It records
// how many messages were waiting up to the sequence upTo. Once that many have stopped waiting, none can have been
// skipped.
type checkpoint struct {
	cleared   uint64 // no message of the subject waits below this sequence
	upTo      uint64
	remaining int // the number of messages up to upTo that still wait
}

// ClearedBelow returns a sequence below which no message of the class is waiting. The reads and the stream's leader must
// both confirm this, which makes it safe to purge that range.
func (b *Backlog) ClearedBelow(c *Class) uint64 { return c.expected.clearedBelow(b.Begin(c)) }

// SubjectClearedBelow returns a sequence below which no message of the subject is waiting. The reads and the subject's message
// count must both confirm this. l is nil for a subject that was dropped, which required the same confirmation.
func (b *Backlog) SubjectClearedBelow(l *Subject) uint64 {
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

// Audit checks whether the reads of any class have passed a message that the stream's leader says is still waiting. If
// so, [Backlog.Reads] will search that range. The caller guarantees that no message waits below floor.
func (b *Backlog) Audit(floor uint64) {
	b.floor = floor
	for _, c := range b.classes {
		if begin := b.Begin(c); b.listed && c.expected.contradicts(begin) {
			c.disputed = max(c.disputed, begin)
		}
	}
}

// TakeWriteOff reports whether, since the last call, a search for skipped messages has ended without finding any. It
// resets the flag.
func (b *Backlog) TakeWriteOff() bool {
	wroteOff := b.wroteOff
	b.wroteOff = false
	return wroteOff
}

// appendSearchRead appends the next read of a search for messages that the class's reads may have skipped. It appends
// nothing if no search is needed, a search read is in flight, or the class uses too much memory.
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
	return append(reads, Read{Filter: c.Filter, From: from, Max: 1, Last: c.disputed - 1, LeaderOnly: true, upTo: c.disputed - 1, class: c})
}

// handleSearchRead processes the result of a search at the stream's leader. If the search found a waiting message that
// earlier reads skipped, it inserts the message into its subject's buffer, in sequence order.
func (b *Backlog) handleSearchRead(r *Read, items []Item, complete bool) {
	c := r.class
	c.searching = false
	switch {
	// The read failed, or a listing has reset the sequence set.
	case len(items) == 0 && !complete, c.expected.searched < r.From:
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
