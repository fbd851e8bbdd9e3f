package backlog

import "slices"

const (
	// firstReadSize is how many messages the first read of a class asks for. Each further one doubles, up to maxReadSize.
	firstReadSize = 64
	maxReadSize   = 1024
	// maxSubjectReads bounds how many lines are read in advance at a time.
	maxSubjectReads = 32
	// A read of a class may bring half of the limit, and a read of a line an eighth.
	classReadDivisor   = 2
	subjectReadDivisor = 8
	// maxSubjectsPerStep and maxSequencesPerStep bound how many lines and how many sequences one call looks at.
	maxSubjectsPerStep  = 4096
	maxSequencesPerStep = 1 << 14
)

// Read asks for the messages that a filter covers, in order, from a sequence on.
type Read struct {
	Filter string
	From   uint64
	Max    int
	Bytes  int    // no further message is wanted once so many bytes have come
	Last   uint64 // no later message is known; who has read it need not ask whether there are more
	Sure   bool   // only the stream's leader may answer

	upTo     uint64 // what a complete answer covers
	reserved int
	class    *Class
	line     *Line // nil: the whole class
}

// Need has a line's next message read now, even if the window is full.
func (b *Backlog) Need(l *Line) {
	if !slices.Contains(b.needed, l) {
		b.needed = append(b.needed, l)
	}
}

func (b *Backlog) queueRefill(l *Line) {
	if l.refill == nil {
		l.refill = b.refillQueue.PushBack(l)
	}
}

func (b *Backlog) cancelRefill(l *Line) {
	if l.refill != nil {
		b.refillQueue.Remove(l.refill)
		l.refill = nil
	}
}

// More reports whether the last call of [Backlog.Reads] ran out of steps, and should be repeated soon.
func (b *Backlog) More() bool { return b.more }

// Reads returns the reads to start now, for a queue with so many levels. Answer each with [Backlog.Got].
func (b *Backlog) Reads(levels int) (reads []Read) {
	b.more = false
	if !b.listed {
		return nil
	}
	for _, l := range b.needed {
		// A class with little in memory is read on, whatever fills the window: that serves all of its tenants at once.
		c := l.Class
		if l.Seen()+1 == c.pos && !l.isBehind() && !c.wasteful && c.buffered < Window/4 && c.bytes < b.limit/4 {
			c.urgent = true
		}
	}
	wanted := Window // a level behind so many messages will not have its turn soon
	for level := range levels {
		waiting := 0
		for _, c := range b.classes {
			if c.Level == level {
				reads = b.appendSearchRead(b.readClass(reads, c, wanted), c)
				waiting += c.waiting
			}
		}
		wanted -= waiting
	}
	if b.more { // the lines would read what their class is skipping
		return reads
	}
	return b.readSubjects(reads)
}

// readClass reads on in arrival order.
func (b *Backlog) readClass(reads []Read, c *Class, wanted int) []Read {
	urgent := c.urgent
	c.urgent = false
	if c.reading || c.last < c.pos {
		return reads
	}
	if !urgent && (!b.shouldPrefetch(c, wanted) || c.wasteful && !b.skipAhead(c)) {
		return reads
	}
	if b.skipSettled(c) {
		b.more = true
		return reads
	}
	free := max(Window-b.buffered, maxReadSize/2) // small reads cost more than a window that is a little too full
	r := Read{Filter: c.Filter, From: c.pos, Max: min(c.batch, max(wanted, firstReadSize), free), Last: c.last, class: c}
	r.Bytes = min(max(b.freeBytes(), b.limit/subjectReadDivisor), b.limit/classReadDivisor)
	switch {
	case c.pos == c.last:
		r.Max = 1
	case c.waste > 0: // little of it is kept, whatever room there is
		r.Max = Window
	}
	c.batch = min(2*c.batch, maxReadSize)
	c.reading = true
	return append(reads, b.reserve(r))
}

// shouldPrefetch reports whether a class should be read in advance.
func (b *Backlog) shouldPrefetch(c *Class, wanted int) bool {
	if wanted <= 0 || b.buffered >= Window || b.freeBytes() < b.limit/subjectReadDivisor {
		return false
	}
	return b.buffered <= Window/2 || slices.ContainsFunc(b.needed, func(l *Line) bool { return l.Class == c && !l.isBehind() })
}

// skipSettled moves a class past messages that were handed out or are finished, so that a new leader does not read their
// payloads. Short runs are read through, which keeps one read adjacent to the next.
func (b *Backlog) skipSettled(c *Class) bool {
	next := b.nextWaiting(c.pos, c.last+1)
	if next-c.pos < firstReadSize && next <= c.last {
		return false
	}
	c.pos = next
	return true
}

// nextWaiting advances over sequences that do not wait, as far as end or one step allows.
func (b *Backlog) nextWaiting(seq, end uint64) uint64 {
	end = min(end, seq+maxSequencesPerStep)
	for seq < end && !b.host.Waits(seq) {
		seq++
	}
	return seq
}

// skipAhead moves a wasteful class to the first message of a line that needs one, and reports whether there was anything to skip.
// Each call earns some credit, which spreads the cost of visiting all of its lines.
func (b *Backlog) skipAhead(c *Class) bool {
	if c.subjects > maxSubjectsPerStep {
		c.waste, c.wasteful = 0, false
		return true
	}
	c.credit += firstReadSize
	if c.credit < c.subjects {
		return false
	}
	c.credit = 0
	next, lines := c.last+1, slices.Concat(c.anchored, c.followers)
	for _, l := range lines {
		if !l.isBehind() && l.refill == nil && !l.reading && !b.hasEnoughBuffered(l) && l.Unread() {
			next = min(next, l.Seen()+1)
		}
	}
	if next <= c.pos || next > c.last {
		return false
	}
	for _, l := range lines {
		if l.Unread() && l.Seen()+1 < next {
			l.cursor, l.skippedTo = l.Seen(), max(l.skippedTo, min(next-1, l.last))
			l.reindex()
		}
	}
	c.pos, c.waste, c.wasteful = next, 0, false
	return true
}

// readSubjects adds reads of single lines: the needed ones, and then hungry ones in turn while there is room.
func (b *Backlog) readSubjects(reads []Read) []Read {
	for _, l := range b.needed {
		c := l.Class
		coming := !l.isBehind() && c.reading && (c.waste == 0 || b.subjectReads > 0) // with the read of its class
		if !l.reading && !coming && l.Unread() {
			reads = append(reads, b.readSubject(l))
		}
	}
	clear(b.needed)
	b.needed = b.needed[:0]
	for range min(b.refillQueue.Len(), maxSubjectsPerStep) {
		if b.subjectReads >= maxSubjectReads || b.freeBytes() <= 0 || b.buffered >= 2*Window {
			break
		}
		l := b.refillQueue.Front().Value.(*Line)
		b.cancelRefill(l)
		if !l.reading && b.needsRefill(l) && (l.isBehind() || l.Class.wasteful) {
			reads = append(reads, b.readSubject(l))
		}
	}
	return reads
}

func (b *Backlog) readSubject(l *Line) Read {
	c := l.Class
	b.cancelRefill(l)
	b.subjectReads++
	l.reading = true
	messages, bytes := b.sharePerSubject()
	r := Read{Filter: l.Name, From: l.Seen() + 1, Bytes: min(bytes, b.limit/subjectReadDivisor), Last: l.last, class: c, line: l}
	r.Max = min(messages, maxReadSize, max(r.Bytes/max(b.averageSize, 1), 1))
	if c.waste > 0 && !c.wasteful && !l.isBehind() {
		r.Max = 1 // the others come with their class
	}
	return b.reserve(r)
}

// reserve counts a read against the limit until it is answered. It brings at least one message, however large.
func (b *Backlog) reserve(r Read) Read {
	r.upTo, r.reserved = b.known, r.Bytes
	if b.averageSize > 0 {
		r.reserved = max(min(r.Bytes, r.Max*b.averageSize), b.averageSize)
	}
	b.reserved += r.reserved
	return r
}

// sharePerSubject is each line's share of the window.
func (b *Backlog) sharePerSubject() (messages, bytes int) {
	lines := max(len(b.subjects), 1)
	return max(Window/lines, 1), max(b.limit/lines, 1)
}

// needsRefill reports whether a line has unread messages and at most half of its portion in memory.
func (b *Backlog) needsRefill(l *Line) bool {
	messages, bytes := b.sharePerSubject()
	return l.Unread() && len(l.items) <= messages/2 && l.bytes <= bytes/2
}
