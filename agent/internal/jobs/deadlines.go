package jobs

import "github.com/fairlead/fairlead/agent/journal"

// mostDeadlines bounds the jobs that a Deadlines keeps.
const mostDeadlines = 1 << 14

// Deadlines keeps a value for each of the fresh jobs that expire first. A job beyond the bound is left out: it is offered again when it
// is read. The zero value is empty.
type Deadlines[T any] struct {
	byDue index
	bySeq map[uint64]deadline[T]
}

type deadline[T any] struct {
	at    journal.Instant
	value T
}

// Wants reports whether [Deadlines.Add] would keep a job.
func (d *Deadlines[T]) Wants(seq uint64, at journal.Instant) bool {
	_, has := d.bySeq[seq]
	return !has && (d.byDue.size < mostDeadlines || int64(at) < d.byDue.last().tag)
}

// Add keeps a job that is wanted. It may displace the one that expires last.
func (d *Deadlines[T]) Add(seq uint64, at journal.Instant, value T) {
	if d.bySeq == nil {
		d.bySeq = map[uint64]deadline[T]{}
	}
	if d.byDue.size == mostDeadlines {
		d.Remove(d.byDue.last().seq)
	}
	d.bySeq[seq] = deadline[T]{at, value}
	d.byDue.add(entry{int64(at), seq})
}

// Remove forgets a job, if it is kept.
func (d *Deadlines[T]) Remove(seq uint64) {
	if kept, has := d.bySeq[seq]; has {
		delete(d.bySeq, seq)
		d.byDue.remove(entry{int64(kept.at), seq})
	}
}

// Next returns when the first job expires; 0 is never.
func (d *Deadlines[T]) Next() journal.Instant {
	e, _ := d.byDue.from(entry{})
	return journal.Instant(e.tag)
}

// Take removes a job that has expired, and returns its value.
func (d *Deadlines[T]) Take(now journal.Instant) (value T, ok bool) {
	e, ok := d.byDue.from(entry{})
	if !ok || journal.Instant(e.tag) > now {
		return value, false
	}
	value = d.bySeq[e.seq].value
	d.Remove(e.seq)
	return value, true
}
