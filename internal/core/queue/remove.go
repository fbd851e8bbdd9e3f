package queue

import "github.com/fairlead/fairlead/internal/core/journal"

// DeadLettered finishes a job that has failed permanently. Call it after the job's dead letter was stored, or at once
// if the queue keeps no dead letters.
func (q *Queue) DeadLettered(seq uint64) {
	if b, back := q.state.Back[seq]; back && b.Final != "" {
		q.finish(seq, journal.Dead)
	}
}

// Remove finishes a waiting job without running it, and records the given reason, such as an eviction. It returns false
// if the job is running, finished, or about to become a dead letter.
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

// Cancel finishes a job that is waiting or running. The "running" result is true if an app has the job. In that case,
// [Effects] includes a revocation that tells the app to stop. The ok result is false if the job is already finished, or
// is about to become a dead letter.
func (q *Queue) Cancel(m *Message) (running, ok bool) {
	if _, out := q.state.Out[m.Seq]; out {
		q.cancelRunning(m)
		q.freeID(m, journal.Cancelled)
		return true, true
	}
	return false, q.Remove(m, journal.Cancelled)
}
