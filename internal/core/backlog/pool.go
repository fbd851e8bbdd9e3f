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
// subject has only one waiting message. A count that subtracts finished messages is not certain. If the message was
// announced, "after" is the sequence before it, and otherwise 0.
func (b *Backlog) Unpool(l *Subject, waiting int, sole bool, after uint64) {
	c := l.Class
	c.subjects--
	c.pooled--
	l.waiting, l.sole, l.cursor = waiting, sole, after
	l.checkpoint = checkpoint{upTo: b.known, remaining: waiting}
	l.last = c.pooledLast
	if after > 0 {
		l.last = max(after+1, b.listedTo)
	}
	l.reindex()
}

// CoverPool makes the subject count as unread for as long as the pooled subjects of its class do.
func (l *Subject) CoverPool() {
	l.last = max(l.last, l.Class.pooledLast)
	l.reindex()
}

// Precedes reports whether the subject is still unread, and comes no later in the order than a pooled subject whose
// message follows the given sequence.
func (l *Subject) Precedes(after uint64) bool {
	return len(l.items) == 0 && l.Unread() && !l.isBehind() && l.cursor <= max(after, l.Class.pos-1)
}
