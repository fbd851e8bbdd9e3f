package backlog

import (
	"cmp"
	"slices"
)

// List adds count to a line's waiting messages in the listing under way, which reaches up to a sequence. A negative count takes
// off stored messages that do not wait. The counts in force do not change before [Backlog.Commit].
func (b *Backlog) List(l *Line, count int, upTo uint64) {
	l.listed += count
	if count > 0 {
		l.last = max(l.last, upTo)
		l.Class.last = max(l.Class.last, upTo)
		l.index()
	}
}

// Commit completes a listing that reaches up to last. Nothing below floor waits. begins says, by filter, where an earlier leader
// believed the waiting messages of a class to begin; the ledger checks that like any read.
func (b *Backlog) Commit(floor, last uint64, begins map[string]uint64) {
	b.known = max(b.known, last)
	b.listed, b.listedTo, b.floor = true, b.known, floor
	for _, c := range b.classes {
		c.waiting = 0
		c.pos = max(c.pos, floor, begins[c.Filter])
	}
	var shrunk []*Line
	for _, l := range b.lines { // sorted below
		removed := len(l.items) > 0 && (l.listed < l.waiting || l.items[0].Seq < floor)
		if removed || l.listed <= 0 && !l.Unread() {
			shrunk = append(shrunk, l)
		}
		if l.waiting != l.listed {
			b.host.Recounted(l)
		}
		l.waiting, l.listed = l.listed, 0
		l.due = checkpoint{upTo: b.known, owed: l.waiting}
		l.Class.waiting += l.waiting
	}
	for _, c := range b.classes {
		c.ledger = ledger{listed: c.waiting, listedTo: b.known}
	}
	slices.SortFunc(shrunk, func(x, y *Line) int { return cmp.Compare(x.Name, y.Name) })
	for _, l := range shrunk {
		b.shed(l, 0) // somebody else may have removed what is in memory
		b.changed(l)
	}
}

// Listed reports whether there is a complete listing.
func (b *Backlog) Listed() bool { return b.listed }

// ListedTo returns the end of the stream in the last listing. Each later message up to [Backlog.Known] had its notice, in order.
func (b *Backlog) ListedTo() uint64 { return b.listedTo }

// changed tells the host about a line that it has not dropped.
func (b *Backlog) changed(l *Line) {
	if b.lines[l.Name] == l {
		b.host.Changed(l)
	}
}
