package queue

import (
	"time"

	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/internal/ids"
	"github.com/fairlead/fairlead/agent/journal"
)

// DelayedJob is a delayed job with all that its headers say to the leader.
type DelayedJob struct {
	delayed.Job
	Plan     string       `json:"plan,omitempty"`
	Expires  time.Time    `json:"expires,omitzero"`
	Replaces *Replacement `json:"replaces,omitempty"`
	// Follows is from its publisher: the handle of the id's earlier job, which a mark calls withdrawn.
	Follows string `json:"follows,omitempty"`
}

// Delayed returns the table of the delayed jobs, with its clock set. Its decisions are among the queue's [Effects].
func (q *Queue) Delayed(now time.Time) *delayed.Table {
	q.advance(now)
	return q.delayed
}

// Publish notes a delayed job that was just stored: its id is taken, and its plan counts from now on. after is the newest message
// that the leader has heard of.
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

// JudgeDelayed holds a delayed job against the newest version of its id.
func (q *Queue) JudgeDelayed(now time.Time, job *DelayedJob) {
	q.IDs(now).Judge(&ids.Job{Job: job.Job, Version: job.Replaces})
}

// Enter reports whether a job that is due is to be copied into the queue. It repeats what its publisher may not have told the leader.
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
