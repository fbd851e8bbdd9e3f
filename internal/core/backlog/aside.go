package backlog

import "github.com/fairlead/fairlead/internal/core/ordered"

// A message that cannot start, for example because its lock is taken, is set aside so that later messages can go ahead.
// Only its sequence stays in memory. It still counts as waiting, and it still limits what may be removed from the
// stream.

// SetAside lets later messages of a subject go ahead of its first message. It removes the first message from memory,
// and keeps only its sequence. The message still counts as waiting, and the queue must read it again to deliver it.
func (b *Backlog) SetAside(l *Subject) {
	seq := l.Head().Seq
	if l.aside == nil {
		l.aside = new(ordered.Seqs)
	}
	l.aside.Add(seq)
	l.Class.aside.Add(seq)
	b.Pop(l)
}

// IsAside reports whether the message with the given sequence was passed over by [Backlog.SetAside], so that later
// messages of this subject could go ahead.
func (l *Subject) IsAside(seq uint64) bool {
	return l.aside != nil && l.aside.Has(seq)
}

// DropAside forgets a message that [Backlog.SetAside] has passed over. It does nothing for any other message.
// [Backlog.MarkNotWaiting] already calls DropAside, so call it directly only for a message that the stream has lost.
// The message counts are corrected when the stream's subjects are next listed.
func (l *Subject) DropAside(seq uint64) {
	if !l.IsAside(seq) {
		return
	}
	l.Class.aside.Remove(seq)
	if l.aside.Remove(seq); l.aside.Len() == 0 {
		l.aside = nil
	}
}

// NextAside returns the sequence of the subject's next message that [Backlog.SetAside] has passed over, or 0 if there
// is none. It considers only sequences greater than the given one.
func (l *Subject) NextAside(after uint64) uint64 {
	if l.aside == nil {
		return 0
	}
	return l.aside.Next(after)
}

// NextAside returns the sequence of a priority level's next message that [Backlog.SetAside] has passed over, or 0 if
// there is none. It considers only sequences greater than the given one.
func (b *Backlog) NextAside(level int, after uint64) (first uint64) {
	for _, c := range b.classes {
		if seq := c.aside.Next(after); c.Level == level && seq != 0 && (first == 0 || seq < first) {
			first = seq
		}
	}
	return first
}
