package backlog

import "github.com/fairlead/fairlead/agent/internal/core/container/ordered"

// A message that cannot start, for example because its lock is taken, is set aside so that later messages can go ahead.
// Only its sequence stays in memory. It still counts as waiting, and it still limits what may be removed from the
// stream.

// SetAside removes the subject's first message from memory and keeps only its sequence, so that later messages can go
// ahead. The message still counts as waiting. The host must read it again to deliver it.
func (b *Backlog) SetAside(l *Subject) {
	seq := l.Head().Seq
	if l.aside == nil {
		l.aside = new(ordered.Seqs)
	}
	l.aside.Add(seq)
	l.Class.aside.Add(seq)
	b.Pop(l)
}

// IsAside reports whether [Backlog.SetAside] has set aside the message seq of this subject.
func (l *Subject) IsAside(seq uint64) bool {
	return l.aside != nil && l.aside.Has(seq)
}

// DropAside removes seq from the messages that are set aside, if it is among them. [Backlog.MarkNotWaiting] does this too. Call
// DropAside directly for a message that the stream has lost; the next listing corrects the counts.
func (l *Subject) DropAside(seq uint64) {
	if !l.IsAside(seq) {
		return
	}
	l.Class.aside.Remove(seq)
	if l.aside.Remove(seq); l.aside.Len() == 0 {
		l.aside = nil
	}
}

// NextAside returns the lowest sequence greater than after among the subject's set-aside messages, or 0 if there is
// none.
func (l *Subject) NextAside(after uint64) uint64 {
	if l.aside == nil {
		return 0
	}
	return l.aside.Next(after)
}

// NextAside returns the lowest sequence greater than after among all set-aside messages of a priority level, or 0 if
// there is none.
func (b *Backlog) NextAside(level int, after uint64) (first uint64) {
	for _, c := range b.classes {
		if seq := c.aside.Next(after); c.Level == level && seq != 0 && (first == 0 || seq < first) {
			first = seq
		}
	}
	return first
}
