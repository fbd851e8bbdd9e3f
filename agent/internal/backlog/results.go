package backlog

const (
	// minKeptDivisor is the part of a read, one in so many, that has to be kept, or the read counts as waste.
	minKeptDivisor = 4
	// subjectReadCost is how many small messages the server reads in order in the time that it needs to find those of one line. A class
	// is read on through waste until it would be cheaper to read each line that needs messages by itself.
	subjectReadCost = 256
	// smallMessage is the size, in bytes, that costs as much to read as one more message.
	smallMessage = 2 << 10
	// sizeAverageWindow is over about how many messages the usual size is averaged.
	sizeAverageWindow = 8
)

// Got takes the answer to a read. complete is true when the stream had nothing more for it. A failed read is answered without
// messages and as incomplete, and is asked for again.
func (b *Backlog) Got(r *Read, items []Item, complete bool) {
	if b.byClass[r.class.Filter] != r.class {
		return // a read of an earlier backlog
	}
	b.reserved -= r.reserved
	for _, m := range items {
		b.averageSize += (m.Size - b.averageSize) / sizeAverageWindow
	}
	switch {
	case r.Sure:
		b.handleSearchRead(r, items, complete)
	case r.line != nil:
		b.handleSubjectRead(r, items, complete)
	default:
		b.handleClassRead(r, items, complete)
	}
	b.trim(r.line)
}

func (b *Backlog) handleClassRead(r *Read, items []Item, complete bool) {
	c := r.class
	c.reading = false
	cost, skipped := 0, 0
	for _, m := range items {
		messageCost := 1 + m.Size/smallMessage
		cost += messageCost
		if m.Seq >= c.pos && b.host.Waits(m.Seq) && !b.bufferOrSkip(m) {
			skipped += messageCost
		}
		c.pos = max(c.pos, m.Seq+1)
	}
	if complete {
		c.pos = max(c.pos, r.upTo+1)
	}
	if cost < firstReadSize || skipped <= cost/minKeptDivisor*(minKeptDivisor-1) {
		c.waste = 0
		return
	}
	c.waste += cost
	c.wasteful = c.subjects <= maxSubjectsPerStep && c.waste > len(c.followers)*subjectReadCost
	if c.wasteful {
		for _, l := range c.followers {
			b.queueRefill(l)
		}
	}
}

// bufferOrSkip gives a message from the read of a class to its line. It returns false if the message is passed over.
func (b *Backlog) bufferOrSkip(m Item) bool {
	l := b.host.LineOf(m.Subject)
	l.last = max(l.last, m.Seq)
	switch {
	case m.Seq <= l.cursor:
		return true
	case l.isBehind():
		l.skippedTo = max(l.skippedTo, m.Seq)
	case b.perSubject && b.hasEnoughBuffered(l):
		l.cursor, l.skippedTo = m.Seq-1, m.Seq
	default:
		b.insert(l, len(l.items), m)
		return true
	}
	l.reindex()
	return false
}

// hasEnoughBuffered reports whether the read of a class should pass a line over. The threshold is more than a line ever has that waits like
// all others, because what is passed over has to be read again.
func (b *Backlog) hasEnoughBuffered(l *Line) bool {
	lines := max(l.Class.subjects, 1)
	return len(l.items) >= max(2*Window/lines, firstReadSize) || l.bytes >= max(2*b.limit/lines, firstReadSize*smallMessage)
}

func (b *Backlog) handleSubjectRead(r *Read, items []Item, complete bool) {
	l := r.line
	if r.From <= l.Seen()+1 { // else the line was shed meanwhile, and these would leave a gap
		for _, m := range items {
			if m.Seq > l.cursor && b.host.Waits(m.Seq) {
				b.insert(l, len(l.items), m)
			}
			l.cursor = max(l.cursor, m.Seq)
		}
		if complete {
			l.cursor = max(l.cursor, r.upTo)
		}
	}
	b.subjectReads--
	l.reading = false // only now may the host drop it
	l.reindex()
	b.notifyChanged(l)
}
