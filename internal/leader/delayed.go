package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Delays is a request to the leader about delayed jobs. Set exactly one field besides ReadAfter and Stream.
type Delays struct {
	// Published reports a delayed job that was just stored. The answer has a Claim.
	Published *queue.DelayedJob `json:"published,omitempty"`
	// Suppressed asks for the Claim on an id, after JetStream has reported a delayed job as a duplicate.
	Suppressed *Suppressed `json:"suppressed,omitempty"`
	// Reading announces a read of due jobs. The answer has a Stamp.
	Reading bool `json:"reading,omitempty"`
	// Due asks which of these jobs are to be copied into the queue. The leader removes the others.
	Due []queue.DelayedJob `json:"due,omitempty"`
	// ReadAfter is the stamp from before the jobs in Due were read. If it is outdated, the answer has no Enter.
	ReadAfter *delayed.Stamp `json:"read_after,omitempty"`
	// Moved lists the handles of jobs that were copied into the queue, and whose originals were deleted.
	Moved []string `json:"moved,omitempty"`
	// Stream accompanies Due, Reading and Floor, if the mover has just looked at the stream of delayed jobs.
	Stream *delayed.Stream `json:"stream,omitempty"`
	// Floor reports that the stream has no job that was stored and due by this time.
	Floor time.Time `json:"floor,omitzero"`
}

// Suppressed describes the publish of a delayed job that JetStream rejected as a duplicate. It holds the job's id, and
// identifies the earlier job that has the same id.
type Suppressed struct {
	ID    string `json:"id"`              // combines the tenant and the job's id
	First string `json:"first,omitempty"` // the earlier job's handle; "" if it is no longer stored
}

// Ruling is the leader's decision on a [Delays] request.
type Ruling struct {
	ids.Claim
	Enter []bool         `json:"enter,omitempty"` // for each job in Delays.Due: whether to copy it into the queue
	Stamp *delayed.Stamp `json:"stamp,omitempty"`
	// Revived lists the handles of those whose copy must be marked as revived.
	Revived []string `json:"revived,omitempty"`
	// WantsFloor, in the answer to Reading with a Stream, says that a report of the floor would be of use.
	WantsFloor bool `json:"wants_floor,omitempty"`
}

// handleDelays decides a request about delayed jobs, such as which due jobs to copy into the queue. If the decision
// ends delayed jobs, the reply waits briefly for their deletion.
//
// The reply also waits until the decision is in the journal. Otherwise a job could be copied into the queue without the
// next leader knowing. That leader could then confirm the job's cancellation, and still run the copy.
func (l *leader) handleDelays(d *Delays, reply func(*Answer)) {
	now, decision := l.w.Now(), new(Ruling)
	answer := func() { reply(l.stampAnswer(Answer{Ruling: decision})) }
	if d.Stream != nil {
		l.q.Delayed(now).CheckStream(*d.Stream)
		decision.WantsFloor = d.Reading && l.q.Delayed(now).WantsFloor(d.Stream.Now.Add(-delayed.FloorMargin))
	}
	switch {
	case d.Reading, l.isOutdated(d.ReadAfter):
		decision.Stamp = &delayed.Stamp{Boot: l.m.o.Boot, At: now}
		answer()
		return
	case d.Stream != nil && !d.Floor.IsZero():
		l.q.Delayed(now).RaiseFloor(*d.Stream, d.Floor)
	case d.Published != nil:
		decision.Claim = l.q.Publish(now, d.Published, l.notices.last.Seq)
	case d.Suppressed != nil:
		decision.Claim = l.q.IDs(now).ClaimOn(d.Suppressed.ID, d.Suppressed.First)
	}
	for i := range d.Due {
		enters, revived := l.q.Enter(now, &d.Due[i])
		if decision.Enter = append(decision.Enter, enters); revived {
			decision.Revived = append(decision.Revived, d.Due[i].Handle)
		}
	}
	for _, handle := range d.Moved {
		l.q.Delayed(now).Moved(handle)
	}
	if len(d.Moved) > 0 || l.m.isDisabled(ruleDelayedEntry) { // no action depends on the answer to Moved
		answer()
		return
	}
	l.commitAndAwaitRemovals(answer)
}

// isOutdated reports whether a read that began after the stamp may have returned jobs whose end this leader does not
// know.
func (l *leader) isOutdated(stamp *delayed.Stamp) bool {
	if stamp == nil || l.m.isDisabled(ruleCurrentRead) {
		return false
	}
	return stamp.Boot != l.m.o.Boot || l.q.Delayed(l.w.Now()).Outdates(stamp.At)
}

// withDelayedCounts wraps a reply callback so that it adds the number of delayed jobs per priority level to the answer,
// if the request asks for those numbers. Only the leader's agent counts delayed jobs, so that all agents share one
// count.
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
