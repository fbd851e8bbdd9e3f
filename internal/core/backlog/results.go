package backlog

const (
	// minKeptDivisor defines a wasteful read: a class read counts as waste if less than 1/minKeptDivisor of it is kept.
	minKeptDivisor = 4
	// subjectReadCost is the cost of reading one subject separately, expressed as the number of small messages that the
	// server reads sequentially in the same time. Wasteful class reads continue until separate reads of the subjects
	// would be cheaper.
	subjectReadCost = 256
	// smallMessage is the number of payload bytes that cost as much to read as one additional message.
	smallMessage = 2 << 10
	// sizeAverageWindow is roughly the number of messages that the moving average of the message size covers.
	sizeAverageWindow = 8
)

// HandleRead processes the messages that were returned for a read from [Backlog.Reads]. The complete flag is true if
// the stream had no further messages for that read. To report a failed read, pass no items and false. Reads then
// requests it again.
func (b *Backlog) HandleRead(r *Read, items []Item, complete bool) {
	if b.byClass[r.class.Filter] != r.class {
		return // an earlier backlog started this read
	}
	b.reserved -= r.reserved
	for _, m := range items {
		b.averageSize += (m.Size - b.averageSize) / sizeAverageWindow
	}
	switch {
	case r.LeaderOnly:
		b.handleSearchRead(r, items, complete)
	case r.line != nil:
		b.handleSubjectRead(r, items, complete)
	default:
		b.handleClassRead(r, items, complete)
	}
	b.trim(r.line)
}

// handleClassRead processes the result of reading a class (a set of subjects) as a whole. It distributes the messages
// to their subjects' buffers, and advances the class's read position. If several reads in a row return mostly messages
// that must be discarded, it marks the class as wasteful, and queues its subjects to be read one by one.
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
	c.wasteful = !c.isCrowded() && c.waste > len(c.followers)*subjectReadCost
	if c.wasteful {
		for _, l := range c.followers {
			b.queueRefill(l)
		}
	}
}

// bufferOrSkip adds a message to its subject's buffer, after the message was read together with those of other
// subjects. It skips the message and returns false if earlier messages of the subject are missing from the buffer, or
// if the subject already has enough in memory. A skipped message is read again later.
func (b *Backlog) bufferOrSkip(m Item) bool {
	l := b.host.LineOf(m.Subject)
	l.extendTo(m.Seq)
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

// hasEnoughBuffered reports whether a subject has so much in memory that its further messages should be skipped when
// several subjects are read together.
//
// The threshold is high, because skipped messages must be read again. It is at least twice the subject's equal part of
// the read-ahead buffer, so a subject with an ordinary backlog never reaches it.
func (b *Backlog) hasEnoughBuffered(l *Subject) bool {
	lines := max(l.Class.subjects, 1)
	return len(l.items) >= max(2*Window/lines, firstReadSize) || l.bytes >= max(2*b.limit/lines, firstReadSize*smallMessage)
}

// handleSubjectRead buffers the messages that a read of a single subject returned, and advances the subject's cursor.
func (b *Backlog) handleSubjectRead(r *Read, items []Item, complete bool) {
	l := r.line
	// If the subject was evicted during the read, these messages would leave a gap, so they are discarded.
	if r.From <= l.Seen()+1 {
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
	l.reading = false // the host may drop the subject only from here on
	l.reindex()
	b.notifyChanged(l)
}
