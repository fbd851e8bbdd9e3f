package backlog

// BeginListing starts to update the backlog from a listing, which is the stream's message count for each subject. The
// arguments are:
//
//   - floor: no message below this sequence is waiting.
//   - last: the listing covers the messages up to this sequence.
//   - begins: for each subject filter, the sequence at which an earlier leader believed that the waiting messages
//     start. [Backlog.Audit] verifies these sequences in the same way as it verifies reads.
//
// Next, call [Backlog.Recount] for every subject, and then [Backlog.CommitListing]. In between, the caller is allowed
// to call [Backlog.MarkNotWaiting], but [Backlog.MarkStored] only after [Backlog.CommitUpperLevels].
func (b *Backlog) BeginListing(floor, last uint64, begins map[string]uint64) {
	b.known = max(b.known, last)
	b.listed, b.listedTo, b.floor, b.begins = false, b.known, floor, begins
}

// Recount corrects a subject's count of waiting messages by the given difference, so that the count matches what the
// stream has reported. The stored flag is true if the stream has any message on the subject, even a finished one. The
// subject is then read regardless of its count.
func (b *Backlog) Recount(l *Subject, change int, stored bool) {
	c := l.Class
	b.advanceToFloor(c)
	if stored {
		l.last, c.last = max(l.last, b.listedTo), max(c.last, b.listedTo)
	}
	l.sole = false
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

// CommitListing completes the update of the message counts that [Backlog.BeginListing] started, and lets reading ahead
// resume.
func (b *Backlog) CommitListing() {
	for _, c := range b.classes {
		b.advanceToFloor(c)
		c.expected = sequenceSet{listed: c.waiting, listedTo: b.known}
	}
	b.listed, b.begins, b.upperLevels = true, nil, 0
}

// CommitUpperLevels is like [Backlog.CommitListing] for a listing that covers only the n highest priority levels. Those
// levels are read from now on, also while the complete listing is being applied.
func (b *Backlog) CommitUpperLevels(n int) {
	for _, c := range b.classes {
		b.advanceToFloor(c)
	}
	b.upperLevels = n
}

// AwaitsListing reports whether the backlog has a listing of the upper levels only, which excludes the given level.
func (b *Backlog) AwaitsListing(level int) bool { return b.upperLevels > 0 && level >= b.upperLevels }

// Listed reports whether the backlog has applied the stream's message counts for all subjects. It is false before the
// first [Backlog.CommitListing], and while a later update of the counts is in progress.
func (b *Backlog) Listed() bool { return b.listed }

// ListedTo returns the sequence that the stream had reached when its messages were last counted by subject. The backlog
// has learned of every later message, up to [Backlog.Known], from notifications that arrived in order.
func (b *Backlog) ListedTo() uint64 { return b.listedTo }

// notifyChanged tells the queue that owns the backlog that a subject has changed. It does nothing if the queue has
// already dropped the subject.
func (b *Backlog) notifyChanged(l *Subject) {
	if b.subjects[l.Name] == l {
		b.host.Changed(l)
	}
}
