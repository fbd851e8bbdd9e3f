package queue

import "github.com/fairlead/fairlead/agent/journal"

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
		q.finishWith(m, m.Seq, why)
		q.freeID(m, why)
		return true
	}
	if !q.Waits(m.Seq) {
		return false
	}
	l := q.lineOf(m.Line)
	q.uncountWaiting(l, m)
	q.removedUpTo = max(q.removedUpTo, m.Seq)
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: m.Seq, Line: m.Line, Why: why, Plain: m.ID == "" && m.StandIn == "", Unseen: m.StandIn != ""})
	q.freeID(m, why)
	q.refresh(shareOfLine(l))
	return true
}

// Cancel finishes a message that waits, or that an app has: see [Effects]. It returns false when the message is
// finished already, or given up.
func (q *Queue) Cancel(m *Message) (running, ok bool) {
	if _, out := q.state.Out[m.Seq]; out {
		q.cancelRunning(m)
		q.freeID(m, journal.Cancelled)
		return true, true
	}
	return false, q.Remove(m, journal.Cancelled)
}
