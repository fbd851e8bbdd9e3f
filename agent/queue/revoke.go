package queue

import (
	"github.com/fairlead/fairlead/agent/internal/jobs"
	"github.com/fairlead/fairlead/agent/journal"
)

// Revocation is a delivery whose app must be told to stop.
type Revocation struct {
	Boot string // the run of the agent that has it
	Holding
}

// announce queues the revocation of a job that is in the state Revoking.
func (q *Queue) announce(seq uint64) {
	r, _ := q.delivery(seq)
	q.effects.Revocations = append(q.effects.Revocations, Revocation{r.Boot, q.revocation(seq, r.Take)})
}

func (q *Queue) revocation(seq, take uint64) Holding {
	cancelled := q.cancelled(seq)
	return Holding{Seq: seq, Take: take, Cancelled: cancelled, TimedOut: !cancelled, Keep: true}
}

// cancelled reports whether a job was cancelled and still has its slot.
func (q *Queue) cancelled(seq uint64) bool {
	_, revoked := q.state.Ledger.Revoked[seq]
	return revoked && q.state.Finished.Has(seq)
}

// revoking reports whether a job that has a slot was cancelled or has timed out.
func (q *Queue) revoking(seq uint64) bool {
	return (q.jobs.Count(jobs.Revoking) > 0 || q.jobs.Loading()) && q.jobs.Get(seq).State == jobs.Revoking
}

// delivery returns the attempt of a job that has a slot.
func (q *Queue) delivery(seq uint64) (journal.Running, bool) {
	if r, out := q.state.Out[seq]; out {
		return r, true
	}
	r, ok := q.state.Ledger.Revoked[seq]
	return journal.Running{Line: r.Line, Delivery: r.Holder, Origin: r.Token, Terms: r.Terms}, ok && q.state.Finished.Has(seq)
}

// cancelRunning finishes a job that an app has. Its slot stays taken until the delivery ends.
func (q *Queue) cancelRunning(m *Message) {
	q.decide(journal.Op{Kind: journal.Revoke, Seq: m.Seq})
	q.decideOn(m, journal.Op{Kind: journal.Done, Seq: m.Seq, Line: q.subjectOf(m.Seq), Why: journal.Cancelled})
	q.announce(m.Seq)
}
