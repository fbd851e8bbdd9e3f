package backlog

// A pooled subject has at most one waiting message, none in memory, and no [Subject]. Its class only counts it, and the
// host keeps its name. When [Host.LineOf] is asked for such a subject, the host adds it and calls [Backlog.Unpool].

// Subjects returns the number of the class's subjects, including the pooled ones.
func (c *Class) Subjects() int { return c.subjects }

// HasUnreadPool reports whether further reads of the class may find messages of pooled subjects.
func (c *Class) HasUnreadPool() bool { return c.pooled > 0 && c.pooledLast >= c.pos }

// isCrowded reports whether one step cannot visit all subjects of the class.
func (c *Class) isCrowded() bool { return c.subjects > maxSubjectsPerStep || c.HasUnreadPool() }

// Pool counts a new pooled subject, with its number of waiting messages. Then call [Backlog.MarkPoolStored] or
// [Backlog.MarkPoolListed].
func (c *Class) Pool(waiting int) {
	c.subjects++
	c.pooled++
	c.waiting += waiting
}

// MarkPoolStored records that the stream has stored the waiting message seq on a pooled subject. seq must be greater
// than [Backlog.Known].
func (b *Backlog) MarkPoolStored(c *Class, seq uint64) {
	b.extendClass(c, seq)
	c.expected.add(seq)
	c.pooledLast = seq
}

// MarkPoolListed records that the listing which is being applied has a pooled subject.
func (b *Backlog) MarkPoolListed(c *Class) {
	b.advanceToFloor(c)
	c.last, c.pooledLast = max(c.last, b.known), b.known
}

// Unpool gives a subject that was just added the state that it had in the pool. sole is true if it is certain that the
// subject has only one waiting message. A count that subtracts finished messages is not certain.
func (b *Backlog) Unpool(l *Subject, waiting int, sole bool) {
	c := l.Class
	c.subjects--
	c.pooled--
	l.waiting, l.sole = waiting, sole
	l.checkpoint = checkpoint{upTo: b.known, remaining: waiting}
	l.CoverPool()
}

// CoverPool makes the subject count as unread for as long as the pooled subjects of its class do.
func (l *Subject) CoverPool() {
	l.last = max(l.last, l.Class.pooledLast)
	l.reindex()
}

// FollowsClass reports whether the subject is in the same position as a pooled one: its first message can be the next one
// that a read of the class returns.
func (l *Subject) FollowsClass() bool {
	return len(l.items) == 0 && l.Unread() && !l.isBehind() && l.cursor < l.Class.pos
}
