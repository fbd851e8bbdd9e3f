package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/journal"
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

// Publish registers a delayed job that was just stored. Unless the job was published with the replace option, Publish
// tries to claim the job's id, and returns the outcome. If no other job has taken the id, the plan that the job names
// applies to its tenant from now on.
//
// The "after" argument is the sequence of the newest message that the leader has heard of.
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

// JudgeDelayed applies the replace option to a delayed job. It compares the job with the newest known job that has the
// same id. If either job supersedes the other, it records that replacement.
func (q *Queue) JudgeDelayed(now time.Time, job *DelayedJob) {
	q.IDs(now).Judge(&ids.Job{Job: job.Job, Version: job.Replaces})
}

// Enter decides whether a delayed job that has become due should be copied into the queue. If the job has expired or
// was replaced, Enter ends it and returns false. If revived is true, the copy must be marked; see [Message.Revived].
//
// The job's publisher might have failed to notify the leader. So Enter also repeats what that notification does: it
// lets the job replace older jobs with its id, and gives the tenant the plan that the job names.
func (q *Queue) Enter(now time.Time, job *DelayedJob) (enters, revived bool) {
	q.advance(now)
	key := AddressOf(&q.def, job.Line).Key
	switch revival := q.delayed.Revival(&job.Job); {
	case revival == delayed.NotRevived:
	case revival == delayed.HasEnded, q.def.DeadLetters.Enabled && q.Erased(key, job.StoredAt()):
		job.Overwrite = q.accounts.get(key).Overwrite
		q.delayed.End(&job.Job, journal.Superfluous)
		return false, false
	default:
		revived = q.def.DeadLetters.Enabled
	}
	if !revived {
		q.JudgeDelayed(now, job)
	}
	if q.hasExpired(job.Expires) {
		q.ids.EndDelayed(&job.Job, journal.Expired)
	}
	if !q.delayed.Enter(&job.Job) {
		return false, false
	}
	if !revived {
		q.RepeatPlan(now, key, job.Plan, job.Published)
	}
	return true, revived
}
