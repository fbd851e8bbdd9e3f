package backlog

// BeginListing starts to apply a listing, which gives the stream's message count for each subject up to the sequence last. No
// message waits below floor. begins maps each class's filter to the sequence at which an earlier leader believed its
// waiting messages to start. [Backlog.Audit] checks that belief as it checks any read.
//
// Next, call [Backlog.Recount] for every subject, and then [Backlog.CommitListing]. [Backlog.MarkNotWaiting] may be called in between,
// but [Backlog.MarkStored] may not.
func (b *Backlog) BeginListing(floor, last uint64, begins map[string]uint64) {
	b.known = max(b.known, last)
	b.listed, b.listedTo, b.floor, b.begins = false, b.known, floor, begins
}

// Recount adds change to a subject's count of waiting messages, so that the count matches the listing. stored is true
// if the stream has any message on the subject, even a finished one. Such a subject is read regardless of its count.
func (b *Backlog) Recount(l *Subject, change int, stored bool) {
	c := l.Class
	b.advanceToFloor(c)
	if stored {
		l.last, c.last = max(l.last, b.listedTo), max(c.last, b.listedTo)
	}
	l.waiting += change
	c.waiting += change
	l.checkpoint = checkpoint{upTo: b.known, remaining: l.waiting}
	if len(l.items) > 0 && (change < 0 || l.items[0].Seq < b.floor || l.waiting <= 0 && !l.Unread()) {
		b.evict(l, 0) // another client may have deleted the buffered messages
	}
	l.reindex()
	b.notifyChanged(l)
}

func (b *Backlog) advanceToFloor(c *Class) { c.pos = max(c.pos, b.floor, b.begins[c.Filter]) }

// CommitListing completes the listing that [Backlog.BeginListing] started, and lets reading ahead resume.
func (b *Backlog) CommitListing() {
	for _, c := range b.classes {
		b.advanceToFloor(c)
		c.expected = sequenceSet{listed: c.waiting, listedTo: b.known}
	}
	b.listed, b.begins = true, nil
}

// Listed reports whether a listing of the stream has been applied completely, and no newer listing is in progress.
func (b *Backlog) Listed() bool { return b.listed }

// ListedTo returns the stream's last sequence at the time of the latest listing. Every later message up to
// [Backlog.Known] was reported by a notification, in order.
func (b *Backlog) ListedTo() uint64 { return b.listedTo }

// notifyChanged tells the host that a subject has changed, unless the host has already dropped the subject.
func (b *Backlog) notifyChanged(l *Subject) {
	if b.subjects[l.Name] == l {
		b.host.Changed(l)
	}
}
