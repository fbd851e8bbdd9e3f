package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/agent/journal"
)

// DelayedJob describes a delayed job to the leader, with all the header values that the leader needs.
type DelayedJob struct {
	delayed.Job
	Plan     string       `json:"plan,omitempty"`
	Expires  time.Time    `json:"expires,omitzero"`
	Replaces *Replacement `json:"replaces,omitempty"`
	// Follows is set by the publisher. It is the handle of an earlier job with the same id, which a stored marker shows
	// as withdrawn.
	Follows string `json:"follows,omitempty"`
}

// Delayed advances the queue's clock to now, and returns the table of delayed jobs. The table's decisions appear in the
// queue's [Effects].
func (q *Queue) Delayed(now time.Time) *delayed.Table {
	q.advance(now)
	return q.delayed
}

// Publish registers a delayed job that was just stored. Unless the job is a replacement, it tries to claim its id;
// claim is the result. If the id was not already taken, the plan that the job names applies to its tenant from now on.
// after is the sequence of the newest message that the leader has heard of.
func (q *Queue) Publish(now time.Time, job *DelayedJob, after uint64) (claim ids.Claim) {
	q.advance(now)
	if job.Replaces == nil {
		claim = q.ids.Claim(&job.Job, job.Follows)
	}
	if !claim.Taken {
		q.NamePlan(now, AddressOf(&q.def, job.Line).Key, job.Plan, job.Published, after)
	}
	return claim
}

// JudgeDelayed compares a delayed job with the newest version of its id, and records a replacement if one supersedes
// the other.
func (q *Queue) JudgeDelayed(now time.Time, job *DelayedJob) {
	q.IDs(now).Judge(&ids.Job{Job: job.Job, Version: job.Replaces})
}

// Enter reports whether a delayed job that is due should be copied into the queue. It ends the job instead if it has
// expired or was replaced. Enter also applies the job's version and plan again, because the publisher may have failed
// to notify the leader.
func (q *Queue) Enter(now time.Time, job *DelayedJob) bool {
	q.JudgeDelayed(now, job)
	if q.hasExpired(job.Expires) {
		q.ids.EndDelayed(&job.Job, journal.Expired)
	}
	if !q.delayed.Enter(&job.Job) {
		return false
	}
	q.RepeatPlan(now, AddressOf(&q.def, job.Line).Key, job.Plan, job.Published)
	return true
}
