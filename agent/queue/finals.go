package queue

import "github.com/fairlead/fairlead/agent/journal"

// GivenUp returns messages that were given up since the last call. When that is confirmed, each is to become a dead letter, and then
// [Queue.DeadLettered].
func (q *Queue) GivenUp() []uint64 {
	seqs := q.givenUp
	q.givenUp = nil
	return seqs
}

// DeadLettered finishes a message after its dead letter was stored, or if the queue keeps none.
func (q *Queue) DeadLettered(seq uint64) {
	if b, back := q.state.Back[seq]; back && b.Final != "" {
		q.finish(seq, journal.Dead)
	}
}

// Remove finishes a message that waits, in nobody's hands, for instance because it is evicted. It returns false when it does not
// wait.
func (q *Queue) Remove(m *Message, why string) bool {
	if b, back := q.state.Back[m.Seq]; back {
		if b.Final != "" {
			return false
		}
		q.finish(m.Seq, why)
		q.freeOriginal(m, why)
		return true
	}
	if !q.Waits(m.Seq) {
		return false
	}
	l := q.lineOf(m.Line)
	q.left(l, m)
	q.swept = max(q.swept, m.Seq)
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: m.Seq, Line: m.Line, Why: why, Plain: m.ID == ""})
	q.freeOriginal(m, why)
	q.refresh(shareOfLine(l))
	return true
}

// Cancel finishes a message that waits, or that an app has: see [Queue.Revocations]. It returns false when the message is
// finished already, or given up.
func (q *Queue) Cancel(m *Message) (running, ok bool) {
	if _, out := q.state.Out[m.Seq]; out {
		q.cancelRunning(m)
		q.freeOriginal(m, journal.Cancelled)
		return true, true
	}
	return false, q.Remove(m, journal.Cancelled)
}
