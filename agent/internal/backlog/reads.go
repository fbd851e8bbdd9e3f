package backlog

import "slices"

const (
	// firstRead is how many messages the first read of a class asks for. Each further one doubles, up to largestRead.
	firstRead   = 64
	largestRead = 1024
	// mostLineReads bounds how many lines are read in advance at a time.
	mostLineReads = 32
	// A read of a class may bring half of the limit, and a read of a line an eighth.
	classPart = 2
	linePart  = 8
	// stepLines and stepSequences bound how many lines and how many sequences one call looks at.
	stepLines     = 4096
	stepSequences = 1 << 14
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

func (b *Backlog) want(l *Line) {
	if l.hungry == nil {
		l.hungry = b.hungry.PushBack(l)
	}
}

func (b *Backlog) unwant(l *Line) {
	if l.hungry != nil {
		b.hungry.Remove(l.hungry)
		l.hungry = nil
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
		if l.Seen()+1 == c.pos && !l.behind() && !c.wasteful && c.buffered < Window/4 && c.bytes < b.limit/4 {
			c.urgent = true
		}
	}
	wanted := Window // a level behind so many messages will not have its turn soon
	for level := range levels {
		waiting := 0
		for _, c := range b.classes {
			if c.Level == level {
				reads = b.search(b.readClass(reads, c, wanted), c)
				waiting += c.waiting
			}
		}
		wanted -= waiting
	}
	if b.more { // the lines would read what their class is skipping
		return reads
	}
	return b.readLines(reads)
}

// readClass reads on in arrival order.
func (b *Backlog) readClass(reads []Read, c *Class, wanted int) []Read {
	urgent := c.urgent
	c.urgent = false
	if c.reading || c.last < c.pos {
		return reads
	}
	if !urgent && (!b.worthReading(c, wanted) || c.wasteful && !b.skipAhead(c)) {
		return reads
	}
	if b.skipSettled(c) {
		b.more = true
		return reads
	}
	free := max(Window-b.buffered, largestRead/2) // small reads cost more than a window that is a little too full
	r := Read{Filter: c.Filter, From: c.pos, Max: min(c.batch, max(wanted, firstRead), free), Last: c.last, class: c}
	r.Bytes = min(max(b.room(), b.limit/linePart), b.limit/classPart)
	switch {
	case c.pos == c.last:
		r.Max = 1
	case c.waste > 0: // little of it is kept, whatever room there is
		r.Max = Window
	}
	c.batch = min(2*c.batch, largestRead)
	c.reading = true
	return append(reads, b.reserve(r))
}

// worthReading reports whether a class should be read in advance.
func (b *Backlog) worthReading(c *Class, wanted int) bool {
	if wanted <= 0 || b.buffered >= Window || b.room() < b.limit/linePart {
		return false
	}
	return b.buffered <= Window/2 || slices.ContainsFunc(b.needed, func(l *Line) bool { return l.Class == c && !l.behind() })
}

// skipSettled moves a class past messages that were handed out or are finished, so that a new leader does not read their
// payloads. Short runs are read through, which keeps one read adjacent to the next.
func (b *Backlog) skipSettled(c *Class) bool {
	next := b.nextWaiting(c.pos, c.last+1)
	if next-c.pos < firstRead && next <= c.last {
		return false
	}
	c.pos = next
	return true
}

// nextWaiting advances over sequences that do not wait, as far as end or one step allows.
func (b *Backlog) nextWaiting(seq, end uint64) uint64 {
	end = min(end, seq+stepSequences)
	for seq < end && !b.host.Waits(seq) {
		seq++
	}
	return seq
}

// skipAhead moves a wasteful class to the first message of a line that needs one, and reports whether there was anything to skip.
// Each call earns some credit, which spreads the cost of visiting all of its lines.
func (b *Backlog) skipAhead(c *Class) bool {
	if c.lines > stepLines {
		c.waste, c.wasteful = 0, false
		return true
	}
	c.credit += firstRead
	if c.credit < c.lines {
		return false
	}
	c.credit = 0
	next, lines := c.last+1, slices.Concat(c.anchored, c.followers)
	for _, l := range lines {
		if !l.behind() && l.hungry == nil && !l.reading && !b.enough(l) && l.Unread() {
			next = min(next, l.Seen()+1)
		}
	}
	if next <= c.pos || next > c.last {
		return false
	}
	for _, l := range lines {
		if l.Unread() && l.Seen()+1 < next {
			l.cursor, l.dropped = l.Seen(), max(l.dropped, min(next-1, l.last))
			l.index()
		}
	}
	c.pos, c.waste, c.wasteful = next, 0, false
	return true
}

// readLines adds reads of single lines: the needed ones, and then hungry ones in turn while there is room.
func (b *Backlog) readLines(reads []Read) []Read {
	for _, l := range b.needed {
		c := l.Class
		coming := !l.behind() && c.reading && (c.waste == 0 || b.lineReads > 0) // with the read of its class
		if !l.reading && !coming && l.Unread() {
			reads = append(reads, b.readLine(l))
		}
	}
	clear(b.needed)
	b.needed = b.needed[:0]
	for range min(b.hungry.Len(), stepLines) {
		if b.lineReads >= mostLineReads || b.room() <= 0 || b.buffered >= 2*Window {
			break
		}
		l := b.hungry.Front().Value.(*Line)
		b.unwant(l)
		if !l.reading && b.low(l) && (l.behind() || l.Class.wasteful) {
			reads = append(reads, b.readLine(l))
		}
	}
	return reads
}

func (b *Backlog) readLine(l *Line) Read {
	c := l.Class
	b.unwant(l)
	b.lineReads++
	l.reading = true
	messages, bytes := b.portion()
	r := Read{Filter: l.Name, From: l.Seen() + 1, Bytes: min(bytes, b.limit/linePart), Last: l.last, class: c, line: l}
	r.Max = min(messages, largestRead, max(r.Bytes/max(b.usual, 1), 1))
	if c.waste > 0 && !c.wasteful && !l.behind() {
		r.Max = 1 // the others come with their class
	}
	return b.reserve(r)
}

// reserve counts a read against the limit until it is answered. It brings at least one message, however large.
func (b *Backlog) reserve(r Read) Read {
	r.upTo, r.reserved = b.known, r.Bytes
	if b.usual > 0 {
		r.reserved = max(min(r.Bytes, r.Max*b.usual), b.usual)
	}
	b.reserved += r.reserved
	return r
}

// portion is each line's share of the window.
func (b *Backlog) portion() (messages, bytes int) {
	lines := max(len(b.lines), 1)
	return max(Window/lines, 1), max(b.limit/lines, 1)
}

// low reports whether a line has unread messages and at most half of its portion in memory.
func (b *Backlog) low(l *Line) bool {
	messages, bytes := b.portion()
	return l.Unread() && len(l.items) <= messages/2 && l.bytes <= bytes/2
}
