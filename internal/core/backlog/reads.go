package backlog

import "slices"

const (
	// firstReadSize is the number of messages that the first read of a class requests. Each later read requests twice
	// as many, up to maxReadSize.
	firstReadSize = 64
	maxReadSize   = 1024
	// maxSubjectReads limits the number of subjects that are prefetched concurrently.
	maxSubjectReads = 32
	// A class read may return up to half of the byte limit, and a subject read up to an eighth.
	classReadDivisor   = 2
	subjectReadDivisor = 8
	// maxSubjectsPerStep and maxSequencesPerStep limit how many subjects and sequences one call examines.
	maxSubjectsPerStep  = 4096
	maxSequencesPerStep = 1 << 14
)

// Read is a request to read, in order, up to Max messages that match Filter, starting at the sequence From.
type Read struct {
	Filter     string
	From       uint64
	Max        int
	Bytes      int    // the read should stop once it has returned this many bytes
	Last       uint64 // the newest known sequence; the read can stop there
	LeaderOnly bool   // only the stream's leader may answer

	upTo     uint64 // a complete result covers all sequences up to this one
	reserved int
	class    *Class
	line     *Subject // nil for a read of the whole class
}

// ReadNow requests an immediate read of the subject's next message, even if the read-ahead window is full.
func (b *Backlog) ReadNow(l *Subject) {
	if !slices.Contains(b.needed, l) {
		b.needed = append(b.needed, l)
	}
}

func (b *Backlog) queueRefill(l *Subject) {
	if l.refill == nil {
		l.refill = b.refillQueue.PushBack(l)
	}
}

func (b *Backlog) cancelRefill(l *Subject) {
	if l.refill != nil {
		b.refillQueue.Remove(l.refill)
		l.refill = nil
	}
}

// HasMoreWork reports whether the last call of [Backlog.Reads] stopped at its work limit. If so, call Reads again soon.
func (b *Backlog) HasMoreWork() bool { return b.more }

// Reads returns the stream reads that the caller should start now. levels is the queue's number of priority levels.
// Pass the result of each read to [Backlog.HandleRead].
func (b *Backlog) Reads(levels int) (reads []Read) {
	b.more = false
	if !b.listed && b.upperLevels == 0 {
		return nil
	}
	for _, l := range b.needed {
		// If the class has little in memory, read the whole class even though the window may be full. One such read
		// serves all of its tenants. It is also the only way to find the next of many pooled subjects.
		c := l.Class
		if l.Seen()+1 == c.pos && !l.isBehind() && (c.HasUnreadPool() || !c.wasteful && c.buffered < Window/4 && c.bytes < b.limit/4) {
			c.urgent = true
		}
	}
	// A level with a full window of higher-priority messages ahead of it will not be served soon, so it is not
	// prefetched.
	wanted := Window
	for level := range levels {
		waiting := 0
		for _, c := range b.classes {
			if c.Level == level && !b.AwaitsListing(level) {
				reads = b.appendSearchRead(b.readClass(reads, c, wanted), c)
				waiting += c.waiting
			}
		}
		wanted -= waiting
	}
	// Subject reads would fetch the messages that their class is still skipping.
	if b.more {
		return reads
	}
	return b.readSubjects(reads)
}

// readClass appends a request to read the next messages of a class (a set of subjects at one priority level), in
// arrival order. It appends nothing unless the messages are needed urgently or are worth prefetching. The wanted
// argument is the number of messages that are worth prefetching at this priority level.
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
	// Small reads cost more than a window that is slightly too full.
	free := max(Window-b.buffered, maxReadSize/2)
	r := Read{Filter: c.Filter, From: c.pos, Max: min(c.batch, max(wanted, firstReadSize), free), Last: c.last, class: c}
	r.Bytes = min(max(b.freeBytes(), b.limit/subjectReadDivisor), b.limit/classReadDivisor)
	switch {
	case c.pos == c.last:
		r.Max = 1
	case c.waste > 0: // most of the result is skipped, so free space does not matter
		r.Max = Window
	}
	c.batch = min(2*c.batch, maxReadSize)
	c.reading = true
	return append(reads, b.reserve(r))
}

// shouldPrefetch reports whether to read more messages of a class (a set of subjects at one priority level) before they
// are needed. The read-ahead buffer must have free space. In addition, the buffer must be at most half full, or one of
// the subjects must be waiting for the class's next read.
func (b *Backlog) shouldPrefetch(c *Class, wanted int) bool {
	if wanted <= 0 || b.buffered >= Window || b.freeBytes() < b.limit/subjectReadDivisor {
		return false
	}
	return b.buffered <= Window/2 || slices.ContainsFunc(b.needed, func(l *Subject) bool { return l.Class == c && !l.isBehind() })
}

// skipSettled moves a class's read position past messages that were already delivered or finished, so that a new leader
// does not read their payloads. It reports whether it moved the position. It leaves the position unchanged if only a
// few messages could be skipped, so that each read starts where the previous one ended.
func (b *Backlog) skipSettled(c *Class) bool {
	next := b.nextWaiting(c.pos, c.last+1)
	if next-c.pos < firstReadSize && next <= c.last {
		return false
	}
	c.pos = next
	return true
}

// nextWaiting returns the sequence of the first waiting message at or after seq. The search stops when it reaches the
// given end, or after maxSequencesPerStep sequences. In that case nextWaiting returns the sequence at which it stopped.
func (b *Backlog) nextWaiting(seq, end uint64) uint64 {
	end = min(end, seq+maxSequencesPerStep)
	for seq < end && !b.host.Waits(seq) {
		seq++
	}
	return seq
}

// skipAhead tries to make it worthwhile again to read a class (a set of subjects) as a whole, after recent reads
// returned mostly messages that had to be discarded. It moves the class's read position to the first message that one
// of the subjects needs. It reports whether reading the whole class can resume.
//
// Finding that message requires a visit to every subject of the class. To spread this cost, each call adds to a work
// budget, and the visit happens only when the budget covers all subjects.
func (b *Backlog) skipAhead(c *Class) bool {
	if c.isCrowded() {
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

// readSubjects appends requests that each read a single subject. It starts with the subjects whose next message is
// needed now. It then adds the subjects that are queued for a refill, in turn, while the read-ahead buffer has space.
func (b *Backlog) readSubjects(reads []Read) []Read {
	for _, l := range b.needed {
		c := l.Class
		// The class read in flight will return the subject's next message.
		coming := !l.isBehind() && c.reading && (c.waste == 0 || b.subjectReads > 0)
		if !l.reading && !coming && l.Unread() && !b.AwaitsListing(c.Level) {
			reads = append(reads, b.readSubject(l))
		}
	}
	clear(b.needed)
	b.needed = b.needed[:0]
	for range min(b.refillQueue.Len(), maxSubjectsPerStep) {
		if b.subjectReads >= maxSubjectReads || b.freeBytes() <= 0 || b.buffered >= 2*Window {
			break
		}
		l := b.refillQueue.Front().Value.(*Subject)
		b.cancelRefill(l)
		if !l.reading && b.needsRefill(l) && (l.isBehind() || l.Class.wasteful) && !b.AwaitsListing(l.Class.Level) {
			reads = append(reads, b.readSubject(l))
		}
	}
	return reads
}

// readSubject returns a request to read the subject's next messages, and records that this read is in flight. The
// request is limited to the subject's equal part of the read-ahead buffer.
func (b *Backlog) readSubject(l *Subject) Read {
	c := l.Class
	b.cancelRefill(l)
	b.subjectReads++
	l.reading = true
	messages, bytes := b.sharePerSubject()
	r := Read{Filter: l.Name, From: l.Seen() + 1, Bytes: min(bytes, b.limit/subjectReadDivisor), Last: l.last, class: c, line: l}
	r.Max = min(messages, maxReadSize, max(r.Bytes/max(b.averageSize, 1), 1))
	if c.waste > 0 && !c.wasteful && !l.isBehind() {
		r.Max = 1 // the class read will return the others
	}
	return b.reserve(r)
}

// reserve counts the expected size of a read's result against the read-ahead limit until the result arrives. It returns
// the read with the reserved size filled in. It reserves at least the average message size, because a read returns its
// first message even if that message exceeds the byte limit.
func (b *Backlog) reserve(r Read) Read {
	r.upTo, r.reserved = b.known, r.Bytes
	if b.averageSize > 0 {
		r.reserved = max(min(r.Bytes, r.Max*b.averageSize), b.averageSize)
	}
	b.reserved += r.reserved
	return r
}

// sharePerSubject divides the read-ahead buffer equally among the subjects, and returns one subject's part in messages
// and in bytes.
func (b *Backlog) sharePerSubject() (messages, bytes int) {
	lines := max(len(b.subjects), 1)
	return max(Window/lines, 1), max(b.limit/lines, 1)
}

// needsRefill reports whether more messages of a subject should be read ahead. That is so if the subject has unread
// messages, and has filled at most half of its part of the read-ahead buffer.
func (b *Backlog) needsRefill(l *Subject) bool {
	messages, bytes := b.sharePerSubject()
	return l.Unread() && len(l.items) <= messages/2 && l.bytes <= bytes/2
}
