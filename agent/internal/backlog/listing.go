package backlog

// Open begins to take in a listing that reaches up to last. Nothing below floor waits. begins says, by filter, where an earlier
// leader believed the waiting messages of a class to begin; the ledger checks that like any read.
//
// Call [Backlog.Recount] for every line, and then [Backlog.Commit]. Messages may leave in between, but notices have to wait.
func (b *Backlog) Open(floor, last uint64, begins map[string]uint64) {
	b.known = max(b.known, last)
	b.listed, b.listedTo, b.floor, b.begins = false, b.known, floor, begins
}

// Recount changes the number of a line's waiting messages to what the listing says. stored is true if the stream has any messages of
// the line, finished ones included: those are read whatever the count is.
func (b *Backlog) Recount(l *Line, change int, stored bool) {
	c := l.Class
	b.advanceToFloor(c)
	if stored {
		l.last, c.last = max(l.last, b.listedTo), max(c.last, b.listedTo)
	}
	l.waiting += change
	c.waiting += change
	l.checkpoint = checkpoint{upTo: b.known, remaining: l.waiting}
	if len(l.items) > 0 && (change < 0 || l.items[0].Seq < b.floor || l.waiting <= 0 && !l.Unread()) {
		b.evict(l, 0) // somebody else may have removed what is in memory
	}
	l.reindex()
	b.notifyChanged(l)
}

func (b *Backlog) advanceToFloor(c *Class) { c.pos = max(c.pos, b.floor, b.begins[c.Filter]) }

// Commit completes a listing.
func (b *Backlog) Commit() {
	for _, c := range b.classes {
		b.advanceToFloor(c)
		c.expected = sequenceSet{listed: c.waiting, listedTo: b.known}
	}
	b.listed, b.begins = true, nil
}

// Listed reports whether there is a complete listing, and no other one is being taken in.
func (b *Backlog) Listed() bool { return b.listed }

// ListedTo returns the end of the stream in the last listing. Each later message up to [Backlog.Known] had its notice, in order.
func (b *Backlog) ListedTo() uint64 { return b.listedTo }

// notifyChanged tells the host about a line that it has not dropped.
func (b *Backlog) notifyChanged(l *Line) {
	if b.subjects[l.Name] == l {
		b.host.Changed(l)
	}
}
