package queue

import (
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Revocation is a delivery whose app must be told to stop.
type Revocation struct {
	Boot string // the agent incarnation that holds the delivery
	Holding
}

// announceRevocation adds a revocation of job seq to the effects, so that the leader tells its agent to stop it. The
// job must be in the state Revoking.
func (q *Queue) announceRevocation(seq uint64) {
	r, _ := q.jobs.Delivery(seq)
	q.effects.Revocations = append(q.effects.Revocations, Revocation{r.Boot, q.revocation(seq, r.Take)})
}

// revocation returns the entry for a heartbeat's answer that tells an agent to stop job seq, because the job was
// cancelled or has timed out. The "take" argument is the number of the request with which the agent got the job. The
// job keeps its slot until the delivery ends.
func (q *Queue) revocation(seq, take uint64) Holding {
	cancelled := q.jobs.Cancelled(seq)
	return Holding{Seq: seq, Take: take, Cancelled: cancelled, TimedOut: !cancelled, Keep: true}
}

// cancelRunning finishes a running job as cancelled, and announces its revocation. The job's slot stays occupied until
// the delivery ends, because its handler may still be running.
func (q *Queue) cancelRunning(m *Message) {
	q.decide(journal.Op{Kind: journal.Revoke, Seq: m.Seq})
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: m.Seq, Line: q.jobs.SubjectOf(m.Seq), Why: journal.Cancelled})
	q.announceRevocation(m.Seq)
}
