package backlog

import "cmp"

// checkpoint detects whether reading the stream has skipped a message of one subject, without using memory for each
// message. It counts the subject's waiting messages up to the sequence upTo, and counts down as they stop waiting. When
// the count reaches zero, no message up to that sequence can have been skipped.
type checkpoint struct {
	cleared   uint64 // no message of the subject waits below this sequence
	upTo      uint64
	remaining int // the number of messages up to upTo that still wait
}

// ClearedBelow returns a sequence below which it is safe to purge the messages of a class (a set of subjects at one
// priority level), because none of them is waiting. Two independent sources must agree on this: the messages that were
// read ahead, and the information from the stream's leader.
func (b *Backlog) ClearedBelow(c *Class) uint64 { return c.expected.clearedBelow(b.Begin(c)) }

// SubjectClearedBelow returns a sequence below which no message of the subject is waiting. Two independent sources must
// agree on this: the messages that were read ahead, and the subject's message count.
//
// Pass nil for a subject that is no longer tracked. Such a subject has no waiting messages, because both sources had to
// agree before it was dropped. Do not call it for a pooled subject.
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

// Audit checks whether reading ahead has skipped a message that is still waiting according to the stream's leader. If
// so, [Backlog.Reads] will return reads that search for the message. The caller guarantees that no message with a
// sequence below floor is waiting.
func (b *Backlog) Audit(floor uint64) {
	b.floor = floor
	for _, c := range b.classes {
		if begin := b.Begin(c); b.listed && c.expected.contradicts(begin) {
			c.disputed = max(c.disputed, begin)
		}
	}
}

// TakeWriteOff reports whether the backlog has given up on messages that it expected to find in the stream. That
// happens when a search for skipped messages ends without finding any. Each call covers the time since the previous
// call.
func (b *Backlog) TakeWriteOff() bool {
	wroteOff := b.wroteOff
	b.wroteOff = false
	return wroteOff
}

// appendSearchRead continues the search for messages that reading ahead might have skipped in a class (a set of
// subjects at one priority level). It appends the search's next read to the list. It appends nothing if no search is
// needed, if a search read is in flight, or if the class uses too much memory.
func (b *Backlog) appendSearchRead(reads []Read, c *Class) []Read {
	if !b.listed || c.disputed == 0 || c.searching || c.bytes >= 2*b.limit {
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

// handleSearchRead processes the result of a read that asked the stream's leader for a skipped message. If the message
// that it found is still waiting, handleSearchRead inserts it into its subject's buffer, in sequence order.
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
