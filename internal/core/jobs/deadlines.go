package jobs

import (
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// maxDeadlines limits the number of jobs that a [Deadlines] tracks.
const maxDeadlines = 1 << 14

// Deadlines tracks the expiry times of jobs that have never started, with a value for each job. Its capacity is
// maxDeadlines jobs, and it keeps those that expire first. A job that does not fit gets another chance when the queue
// next reads its message. The zero value is empty.
type Deadlines[T any] struct {
	byDue ordered.Set
	bySeq map[uint64]deadline[T]
}

type deadline[T any] struct {
	at    journal.Instant
	value T
}

// Wants reports whether a job with the given sequence and expiry time should be added. It is false if the job is
// already tracked. It is also false if the set is full, and no tracked job expires later than this one.
func (d *Deadlines[T]) Wants(seq uint64, at journal.Instant) bool {
	_, has := d.bySeq[seq]
	return !has && (d.byDue.Len() < maxDeadlines || int64(at) < d.byDue.Last().Tag)
}

// Add tracks a job for which [Deadlines.Wants] returned true. If the set is full, Add evicts the job that expires last.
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

// Remove stops tracking the job seq. It does nothing if the job is not tracked.
func (d *Deadlines[T]) Remove(seq uint64) {
	if kept, has := d.bySeq[seq]; has {
		delete(d.bySeq, seq)
		d.byDue.Remove(ordered.Entry{Tag: int64(kept.at), Seq: seq})
	}
}

// Next returns the earliest expiry time, or 0 if no job is tracked.
func (d *Deadlines[T]) Next() journal.Instant {
	e, _ := d.byDue.From(ordered.Entry{})
	return journal.Instant(e.Tag)
}

// Take removes the job that expires first and returns its value. ok is false if no job has expired by now.
func (d *Deadlines[T]) Take(now journal.Instant) (value T, ok bool) {
	e, ok := d.byDue.From(ordered.Entry{})
	if !ok || journal.Instant(e.Tag) > now {
		return value, false
	}
	value = d.bySeq[e.Seq].value
	d.Remove(e.Seq)
	return value, true
}
