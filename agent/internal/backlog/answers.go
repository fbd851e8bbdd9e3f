package backlog

const (
	// wasted is the part of a read, one in so many, that has to be kept, or the read counts as waste.
	wasted = 4
	// lineCost is how many small messages the server reads in order in the time that it needs to find those of one line. A class
	// is read on through waste until it would be cheaper to read each line that needs messages by itself.
	lineCost = 256
	// smallMessage is the size, in bytes, that costs as much to read as one more message.
	smallMessage = 2 << 10
	// smoothing is over about how many messages the usual size is averaged.
	smoothing = 8
)

// Got takes the answer to a read. complete is true when the stream had nothing more for it. A failed read is answered without
// messages and as incomplete, and is asked for again.
func (b *Backlog) Got(r *Read, items []Item, complete bool) {
	if b.byClass[r.class.Filter] != r.class {
		return // a read of an earlier backlog
	}
	b.reserved -= r.reserved
	for _, m := range items {
		b.usual += (m.Size - b.usual) / smoothing
	}
	switch {
	case r.Sure:
		b.gotSearch(r, items, complete)
	case r.line != nil:
		b.gotLine(r, items, complete)
	default:
		b.gotClass(r, items, complete)
	}
	b.trim(r.line)
}

func (b *Backlog) gotClass(r *Read, items []Item, complete bool) {
	c := r.class
	c.reading = false
	cost, passed := 0, 0
	for _, m := range items {
		one := 1 + m.Size/smallMessage
		cost += one
		if m.Seq >= c.pos && b.host.Waits(m.Seq) && !b.offer(m) {
			passed += one
		}
		c.pos = max(c.pos, m.Seq+1)
	}
	if complete {
		c.pos = max(c.pos, r.upTo+1)
	}
	if cost < firstRead || passed <= cost/wasted*(wasted-1) {
		c.waste = 0
		return
	}
	c.waste += cost
	c.wasteful = c.lines <= stepLines && c.waste > len(c.followers)*lineCost
	if c.wasteful {
		for _, l := range c.followers {
			b.want(l)
		}
	}
}

// offer gives a message from the read of a class to its line. It returns false if the message is passed over.
func (b *Backlog) offer(m Item) bool {
	l := b.host.LineOf(m.Subject)
	l.last = max(l.last, m.Seq)
	switch {
	case m.Seq <= l.cursor:
		return true
	case l.behind():
		l.dropped = max(l.dropped, m.Seq)
	case b.keyed && b.enough(l):
		l.cursor, l.dropped = m.Seq-1, m.Seq
	default:
		b.keep(l, len(l.items), m)
		return true
	}
	l.index()
	return false
}

// enough reports whether the read of a class should pass a line over. The threshold is more than a line ever has that waits like
// all others, because what is passed over has to be read again.
func (b *Backlog) enough(l *Line) bool {
	lines := max(l.Class.lines, 1)
	return len(l.items) >= max(2*Window/lines, firstRead) || l.bytes >= max(2*b.limit/lines, firstRead*smallMessage)
}

func (b *Backlog) gotLine(r *Read, items []Item, complete bool) {
	l := r.line
	if r.From <= l.Seen()+1 { // else the line was shed meanwhile, and these would leave a gap
		for _, m := range items {
			if m.Seq > l.cursor && b.host.Waits(m.Seq) {
				b.keep(l, len(l.items), m)
			}
			l.cursor = max(l.cursor, m.Seq)
		}
		if complete {
			l.cursor = max(l.cursor, r.upTo)
		}
	}
	b.lineReads--
	l.reading = false // only now may the host drop it
	l.index()
	b.changed(l)
}
