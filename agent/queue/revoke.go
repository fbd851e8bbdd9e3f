package queue

import (
	"github.com/fairlead/fairlead/agent/journal"
)

// Revocation is a delivery whose app must be told to stop.
type Revocation struct {
	Boot string // the run of the agent that has it
	Holding
}

// announceRevocation queues the revocation of a job that is in the state Revoking.
func (q *Queue) announceRevocation(seq uint64) {
	r, _ := q.jobs.Delivery(seq)
	q.effects.Revocations = append(q.effects.Revocations, Revocation{r.Boot, q.revocation(seq, r.Take)})
}

func (q *Queue) revocation(seq, take uint64) Holding {
	cancelled := q.jobs.Cancelled(seq)
	return Holding{Seq: seq, Take: take, Cancelled: cancelled, TimedOut: !cancelled, Keep: true}
}

// cancelRunning finishes a job that an app has. Its slot stays taken until the delivery ends.
func (q *Queue) cancelRunning(m *Message) {
	q.decide(journal.Op{Kind: journal.Revoke, Seq: m.Seq})
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: m.Seq, Line: q.jobs.SubjectOf(m.Seq), Why: journal.Cancelled})
	q.announceRevocation(m.Seq)
}
