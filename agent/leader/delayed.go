package leader

import (
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/agent/queue"
)

// Delays is a request about delayed jobs. One of its fields is set. Send it as [Do.Optional].
type Delays struct {
	// Published is a job that was just stored. It is answered with a Claim.
	Published *queue.DelayedJob `json:"published,omitempty"`
	// Suppressed asks for the Claim on an id, after JetStream has taken a delayed job for a duplicate.
	Suppressed *Suppressed `json:"suppressed,omitempty"`
	// Due asks which of these jobs are to be copied into the queue. The leader removes the others.
	Due []queue.DelayedJob `json:"due,omitempty"`
	// Moved has the handles of jobs that were copied, and whose originals were deleted.
	Moved []string `json:"moved,omitempty"`
}

// Suppressed names an id, and the job that JetStream has stored under it.
type Suppressed struct {
	ID    string `json:"id"`              // of the tenant and of the job
	First string `json:"first,omitempty"` // its handle; "" if it is not stored any more
}

// Ruling answers a request about delayed jobs.
type Ruling struct {
	ids.Claim
	Enter []bool `json:"enter,omitempty"` // for each of Delays.Due
}

// handleDelays answers once the journal has the ruling, and the jobs that it has ended are removed.
func (l *leader) handleDelays(d *Delays, reply func(*Answer)) {
	now, decision := l.w.Now(), new(Ruling)
	switch {
	case d.Published != nil:
		decision.Claim = l.q.Publish(now, d.Published, l.notices.last.Seq)
	case d.Suppressed != nil:
		decision.Claim = l.q.IDs(now).ClaimOn(d.Suppressed.ID, d.Suppressed.First)
	}
	for i := range d.Due {
		decision.Enter = append(decision.Enter, l.q.Enter(now, &d.Due[i]))
	}
	for _, handle := range d.Moved {
		l.q.Delayed(now).Moved(handle)
	}
	answer := func() { reply(l.stampAnswer(Answer{Ruling: decision})) }
	if len(d.Moved) > 0 || l.m.isDisabled(ruleDelayedEntry) { // nothing rests on the first
		answer()
		return
	}
	l.commitAndAwaitRemovals(answer)
}

// withDelayedCounts returns a reply function that adds the count of delayed messages, if the request asks for it. Only the leader's agent
// counts them, so that all agents share one count.
func (l *leader) withDelayedCounts(d *Do, reply func(*Answer)) func(*Answer) {
	count := l.m.o.CountDelayed
	if !d.Delayed || count == nil {
		return reply
	}
	return func(a *Answer) {
		count(func(levels []uint64) {
			a.Delayed = levels
			reply(a)
		})
	}
}
