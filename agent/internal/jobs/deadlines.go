package jobs

import (
	"github.com/fairlead/fairlead/agent/internal/ordered"
	"github.com/fairlead/fairlead/agent/journal"
)

// maxDeadlines bounds the jobs that a Deadlines keeps.
const maxDeadlines = 1 << 14

// Deadlines keeps a value for each of the fresh jobs that expire first. A job beyond the bound is left out: it is offered again when it
// is read. The zero value is empty.
type Deadlines[T any] struct {
	byDue ordered.Set
	bySeq map[uint64]deadline[T]
}

type deadline[T any] struct {
	at    journal.Instant
	value T
}

// Wants reports whether [Deadlines.Add] would keep a job.
func (d *Deadlines[T]) Wants(seq uint64, at journal.Instant) bool {
	_, has := d.bySeq[seq]
	return !has && (d.byDue.Len() < maxDeadlines || int64(at) < d.byDue.Last().Tag)
}

// Add keeps a job that is wanted. It may displace the one that expires last.
func (d *Deadlines[T]) Add(seq uint64, at journal.Instant, value T) {
	if d.bySeq == nil {
		d.bySeq = map[uint64]deadline[T]{}
	}
	if d.byDue.Len() == maxDeadlines {
		d.Remove(d.byDue.Last().Seq)
	}
	d.bySeq[seq] = deadline[T]{at, value}
	d.byDue.Add(ordered.Entry{Tag: int64(at), Seq: seq})
}

// Remove forgets a job, if it is kept.
func (d *Deadlines[T]) Remove(seq uint64) {
	if kept, has := d.bySeq[seq]; has {
		delete(d.bySeq, seq)
		d.byDue.Remove(ordered.Entry{Tag: int64(kept.at), Seq: seq})
	}
}

// Next returns when the first job expires; 0 is never.
func (d *Deadlines[T]) Next() journal.Instant {
	e, _ := d.byDue.From(ordered.Entry{})
	return journal.Instant(e.Tag)
}

// Take removes a job that has expired, and returns its value.
func (d *Deadlines[T]) Take(now journal.Instant) (value T, ok bool) {
	e, ok := d.byDue.From(ordered.Entry{})
	if !ok || journal.Instant(e.Tag) > now {
		return value, false
	}
	value = d.bySeq[e.Seq].value
	d.Remove(e.Seq)
	return value, true
}
