package queue

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/backlog"
	"github.com/fairlead/fairlead/agent/journal"
)

const (
	// windowMessages and windowBytes bound what is read ahead.
	windowMessages = 4096
	windowBytes    = 8 << 20
	// firstRead is how many messages the first read of a class asks for; each further one twice as many, up to largestRead.
	firstRead   = 64
	largestRead = 1024
	// lineReads bounds how many lines are read by themselves at a time.
	lineReads = 32
	// lineBytes bounds what one of them is expected to bring.
	lineBytes = 1 << 20
	// wasted is the part of a read, one in so many, that has to be of use, or it counts as waste.
	wasted = 4
	// lineCost is how many messages the server reads in order in the time that it needs to find those of one line behind many others. So a
	// class is read on through messages of no use, until it would be cheaper to read each line that needs some by itself.
	lineCost = 256
)

// class is all lines that name their level the same way. It is read in the order of arrival.
type class struct {
	filter   string
	level    int
	lines    int    // that there are
	waiting  int    // messages in nobody's hands
	pos      uint64 // every message before it was read or passed over
	last     uint64 // there may be messages up to it
	batch    int    // of the next read
	reading  bool
	waste    int  // messages of the last reads, as long as they are mostly of tenants that have enough in memory
	wasteful bool // there was too much of it to read on

	ledger    backlog.Ledger
	disputed  uint64 // a read may have skipped messages below it; 0: none
	searching bool   // for those
	sizing    uint64 // a returned message that an eviction needs the size of; 0: none
}

// Read says what to read from the stream: messages that a filter covers, in order, from a sequence on; or, without a filter, the
// one with that sequence.
type Read struct {
	Filter string // subjects behind the queue's prefix
	From   uint64
	Max    int
	Sure   bool // only the stream's leader may answer; Max is 1

	upTo  uint64
	class *class
	line  *line
}

// Listed notes that a subject has count messages up to a sequence. Finished ones and those in somebody's hands are counted with
// them. It is to be called once for each subject, right after [New], [Queue.Define] or [Queue.Forget], and then [Queue.Begin].
func (q *Queue) Listed(subject string, count int, upTo uint64) {
	l := q.lineOf(subject)
	l.count(count)
	l.last = max(l.last, upTo)
	l.class.last = max(l.class.last, upTo)
	q.known = max(q.known, upTo)
}

// Begin ends the listing of a stream with these ends: what is listed and does not wait is taken off. What an operator has removed
// counts as purged.
func (q *Queue) Begin(now time.Time, first, last uint64) {
	q.known = max(q.known, last)
	for _, seqs := range [][]uint64{slices.Sorted(maps.Keys(q.state.Out)), slices.Sorted(maps.Keys(q.state.Back))} {
		for _, seq := range seqs {
			if seq < first {
				q.finish(seq, journal.Purged)
			}
		}
	}
	q.state.Finished.Raise(first)
	q.state.Remains.Drop(first)
	for line, count := range q.state.Remains.Lines() {
		q.lineOf(line).count(-count)
	}
	for _, r := range q.state.Out { // counts only
		q.lineOf(r.Line).count(-1)
	}
	for _, b := range q.state.Back {
		q.lineOf(b.Line).count(-1)
	}
	for _, c := range q.classes {
		c.pos = max(c.pos, q.state.Finished.Floor(), q.state.Begins[c.filter])
		c.ledger.Open(c.waiting, q.known)
	}
	q.listed = true
	for _, l := range q.allLines() {
		q.refresh(l.share)
	}
	q.Due(now)
}

// count changes the number of waiting messages. It is only shown: no decision depends on it.
func (l *line) count(n int) {
	l.waiting += n
	l.class.waiting += n
}

// allLines returns the lines in an order that does not depend on a map.
func (q *Queue) allLines() []*line {
	list := make([]*line, 0, len(q.lines))
	for _, l := range q.lines {
		list = append(list, l)
	}
	slices.SortFunc(list, func(a, b *line) int {
		if a.name < b.name {
			return -1
		}
		return 1
	})
	return list
}

// Saw notes the newest message that is known.
func (q *Queue) Saw(at journal.Mark) {
	if at.Seq > q.state.Seen.Seq {
		q.state.Seen = at
	}
}

// Stored notes a new message, behind all others, and the plan that it names for its tenant; "" is none.
func (q *Queue) Stored(subject string, at journal.Mark, plan string) {
	seq := at.Seq
	q.Saw(at)
	q.learn(subject, seq, plan)
	if seq <= q.known {
		return
	}
	l := q.lineOf(subject)
	if l.class.last < l.class.pos || l.class.last == 0 {
		l.class.pos = seq // nothing else of it is unread
	}
	if !l.unread() {
		l.cursor = max(l.cursor, q.known) // there was nothing else
	}
	q.known = seq
	l.count(1)
	q.census.mark(l.share.tenant)
	if q.Waits(seq) { // a read can be faster than the notice
		l.class.ledger.Announce(seq)
	}
	l.last, l.class.last = seq, seq
	if !l.share.awake {
		q.refresh(l.share)
	}
}

// Known returns the newest sequence that the queue knows of.
func (q *Queue) Known() uint64 { return q.known }

// Reads returns the reads that the queue needs now. Answer each with [Queue.Got].
func (q *Queue) Reads() (reads []Read) {
	reads = q.readAgain()
	for _, c := range q.classes {
		if r, ok := q.search(c); ok {
			reads = append(reads, r)
		}
		if c.sizing > 0 && q.fetched[c.sizing] == nil {
			q.fetch(c.sizing, unread)
			reads = append(reads, Read{From: c.sizing, Max: 1})
		}
		c.sizing = 0
	}
	room := windowMessages
	for level := range q.def.Levels {
		for _, c := range q.classes {
			if c.level != level {
				continue
			}
			if r, ok := q.readClass(c, room); ok {
				reads = append(reads, r)
			}
		}
		if room -= q.waitingAt(level, room); room <= 0 {
			break // it will be long before a lower level has its turn
		}
	}
	return q.readLines(reads)
}

// readClass reads on in the order of arrival.
func (q *Queue) readClass(c *class, room int) (r Read, ok bool) {
	if c.reading || c.last < c.pos || q.buffered >= windowMessages || q.bytes >= windowBytes {
		return r, false
	}
	if q.buffered > windowMessages/2 && !slices.ContainsFunc(q.hungry, func(l *line) bool { return l.class == c && l.buffered() == 0 && l.dropped <= l.cursor }) {
		return r, false // there is enough for now, or the lines that need more are read by themselves
	}
	if c.wasteful && !q.skipAhead(c) {
		return r, false
	}
	if c.batch == 0 {
		c.batch = firstRead
	}
	c.reading = true
	free := max(windowMessages-q.buffered, largestRead/2) // small reads cost more than a window that is a little too full
	r = Read{Filter: c.filter, From: c.pos, Max: min(c.batch, room, free), upTo: q.known, class: c}
	switch {
	case c.pos == c.last:
		r.Max = 1
	case c.waste > 0: // little of it is kept, whatever room there is
		r.Max = windowMessages
	}
	c.batch = min(2*c.batch, largestRead)
	return r, true
}

// waitingAt is how many messages wait in a level; counting ends at most.
func (q *Queue) waitingAt(level, most int) (n int) {
	for _, c := range q.classes {
		if c.level == level {
			n += c.waiting
		}
		if n >= most {
			return most
		}
	}
	return n
}

// readLines adds reads of single lines: those that are next soon, and that the read of their class does not reach.
func (q *Queue) readLines(reads []Read) []Read {
	under := 0
	for _, l := range q.hungry {
		if l.reading {
			under++
		}
	}
	most := q.portion()
	kept := q.hungry[:0]
	for _, l := range q.hungry {
		switch {
		case l.reading, l.dropped <= l.cursor && l.class.reading && (l.class.waste == 0 || under > 0): // it may come with that
		case !l.unread() || l.buffered() > most/2 || l.buffered() > 0 && q.bytes >= windowBytes:
			l.hungry = false
			continue
		case under < lineReads:
			under++
			l.reading = true
			n := min(most, largestRead, max(lineBytes/max(q.usual, 1), 1))
			if l.class.waste > 0 && !l.class.wasteful && l.dropped <= l.cursor {
				n = 1 // the others come with their class
			}
			reads = append(reads, Read{Filter: l.name, From: l.seen() + 1, Max: n, upTo: q.known, line: l})
		}
		kept = append(kept, l)
	}
	clear(q.hungry[len(kept):])
	q.hungry = kept
	return reads
}

// portion is how much of the window each share can have.
func (q *Queue) portion() int { return max(windowMessages/max(len(q.shares), 1), 1) }

// want asks for more messages of a line.
func (q *Queue) want(l *line) {
	if !l.hungry {
		l.hungry = true
		q.hungry = append(q.hungry, l)
	}
}

// skipAhead moves the reading of a class to the first message of a line that needs one. Lines that are read by themselves, or have
// enough messages, do not count. It reports whether there was anything to skip.
func (q *Queue) skipAhead(c *class) bool {
	next, enough := c.last+1, c.enough()
	for _, l := range q.lines { // the least of all: their order does not matter
		if l.class == c && l.dropped <= l.cursor && !l.hungry && l.buffered() < enough && l.unread() {
			next = min(next, l.seen()+1)
		}
	}
	if next <= c.pos || next > c.last {
		return false
	}
	for _, l := range q.lines { // each by itself
		if l.class == c && l.unread() && l.seen()+1 < next {
			l.cursor, l.dropped = l.seen(), min(next-1, l.last)
		}
	}
	c.pos, c.waste, c.wasteful = next, 0, false
	return true
}

// enough is how many messages of a line are kept when its class is read: more than one that waits like all others ever has, because what
// is passed over has to be read again.
func (c *class) enough() int { return max(2*windowMessages/max(c.lines, 1), firstRead) }

// Got takes the result of a read. complete is true when the stream had nothing more for it at the time when it was asked for;
// a replica that may be behind does not know that. When nothing is known, because the read failed, it is false and there are
// no messages: the read is asked for again.
func (q *Queue) Got(r Read, messages []*Message, complete bool) {
	for _, m := range messages { // whoever led before may not have heard of them
		q.learn(m.Line, m.Seq, m.Plan)
	}
	switch {
	case r.Sure:
		q.gotSearch(r, messages, complete)
	case r.class != nil:
		q.gotClass(r, messages, complete)
	case r.line != nil:
		q.gotLine(r, messages, complete)
	default:
		q.gotOne(r.From, messages, complete)
	}
}

func (q *Queue) gotClass(r Read, messages []*Message, complete bool) {
	c, passed := r.class, 0
	if c.reading = false; q.byClass[c.filter] != c {
		return // the queue began anew
	}
	enough := c.enough()
	for _, m := range messages {
		l := q.lineOf(m.Line)
		switch {
		case m.Seq < c.pos || m.Seq <= l.cursor || !q.Waits(m.Seq):
		case l.dropped > l.cursor:
			l.dropped = m.Seq // what came before it is missing
			passed++
		case q.keyed && l.buffered() >= enough:
			l.cursor, l.dropped = max(l.cursor, m.Seq-1), m.Seq
			passed++
		default:
			q.keep(l, m)
		}
		c.pos = max(c.pos, m.Seq+1)
		l.last = max(l.last, m.Seq)
	}
	if complete {
		c.pos = max(c.pos, r.upTo+1)
	}
	if len(messages) < firstRead || passed <= len(messages)/wasted*(wasted-1) {
		c.waste = 0
		return
	}
	c.waste += len(messages)
	var need []*line
	for _, l := range q.allLines() {
		if l.class == c && l.buffered() == 0 && l.unread() {
			need = append(need, l)
		}
	}
	if c.wasteful = c.waste > len(need)*lineCost; c.wasteful {
		for _, l := range need {
			q.want(l)
		}
	}
}

func (q *Queue) gotLine(r Read, messages []*Message, complete bool) {
	l := r.line
	if l.reading = false; q.lines[l.name] != l {
		return
	}
	for _, m := range messages {
		if m.Seq <= l.cursor {
			continue
		}
		if q.Waits(m.Seq) {
			q.keep(l, m)
		}
		l.cursor = m.Seq
	}
	if complete {
		l.cursor = max(l.cursor, r.upTo)
	}
	q.refresh(l.share)
}

// keep puts a message that was read behind those of its line.
func (q *Queue) keep(l *line, m *Message) {
	l.read = append(l.read, m)
	l.cursor = m.Seq
	q.buffered++
	q.bytes += m.Size
	q.usual += (m.Size - q.usual) / 8
	if l.buffered() == 1 {
		q.refresh(l.share)
	}
}

// pop takes the first message of a line out of the window.
func (q *Queue) pop(l *line) {
	m := l.read[l.head]
	l.class.ledger.Left(m.Seq)
	l.read[l.head] = nil
	l.head++
	if l.head == len(l.read) {
		l.read, l.head = l.read[:0], 0
	}
	if q.buffered--; q.buffered == 0 {
		q.swept = false
	}
	q.bytes -= m.Size
	if (l.dropped > l.cursor || l.class.wasteful) && q.buffered < windowMessages && l.buffered() <= q.portion()/2 && l.unread() {
		q.want(l) // its class does not bring more
	}
}
