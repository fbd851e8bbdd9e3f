package api

import "time"

// RerunHeader is the application header that marks the copy of a Celery task, so that its worker first deletes the
// original's results. Its value is [RerunChecked] or [RerunUnchecked].
const RerunHeader = "x-fairlead-rerun"

// The values of [RerunHeader].
const (
	RerunChecked   = "checked"   // the task belongs to no open chord
	RerunUnchecked = "unchecked" // the agent cannot read the task's chords, so the worker has to check them
)

// RerunRequest is the body of POST /v1/queues/{queue}/rerun. It selects one done job, by Seq or by ID.
type RerunRequest struct {
	Seq uint64 `json:"seq,omitempty"`
	ID  string `json:"id,omitempty"` // selects the newest ended job with this id
	// Key is the tenant of ID. If it is nil, only one tenant may have such a job.
	Key *string `json:"key,omitempty"`
	// Token makes a repeat of this request store no second copy within the queue's dedup_window. It has up to
	// MaxRerunToken of the characters A-Z a-z 0-9 _ -.
	Token string `json:"token,omitempty"`
	// Resume says that an earlier request with the Token may have stored the copy. The agent then searches the queue's jobs
	// for it, which also works after dedup_window.
	Resume bool `json:"resume,omitempty"`
}

// Limits of the calls that run jobs again.
const (
	MaxRerunToken = 64  // the longest token, in bytes
	MaxRerunBatch = 100 // the most jobs in a [RerunBatch]
)

// Rerun is the response to a [RerunRequest].
type Rerun struct {
	Queue string `json:"queue"`
	Of    uint64 `json:"of"`  // the sequence of the done job
	Seq   uint64 `json:"seq"` // the sequence of its copy
	// Duplicate is true if an earlier request with the same token has stored the copy.
	Duplicate bool `json:"duplicate,omitempty"`
}

// RerunSelection is the body of POST /v1/queues/{queue}/rerun/plan, whose other filters are query parameters.
type RerunSelection struct {
	Contains string `json:"contains,omitempty"` // see [JobQuery.Contains]
	// Resume is the token of an interrupted run. The plan leaves out the jobs that have a copy with that token.
	Resume string `json:"resume,omitempty"`
}

// RerunPlan says which of the selected done jobs to copy, so that each piece of work runs once.
type RerunPlan struct {
	Seqs    []uint64       `json:"seqs"` // the oldest first
	Skipped []SkippedRerun `json:"skipped"`
	// Until is when the last selected job ended. As a filter, it gives a resumed run the same selection.
	Until time.Time `json:"until,omitzero"`
	// Unsearched is like [JobList.Unsearched].
	Unsearched int `json:"unsearched,omitempty"`
}

// SkippedRerun is a selected job that gets no copy.
type SkippedRerun struct {
	Seq     uint64     `json:"seq"`
	Reason  SkipReason `json:"reason"`
	Message string     `json:"message"`
}

// SkipReason says why a selected job gets no copy.
type SkipReason string

// The values of SkipReason. Only with SkipRefused does the job's work not run again.
const (
	SkipCopied  SkipReason = "copied"   // the interrupted run has copied it
	SkipSameJob SkipReason = "same_job" // a later rerun or retry of it is selected too
	SkipInChain SkipReason = "in_chain" // the Celery chain of another selected task runs it
	SkipRefused SkipReason = "refused"  // it cannot run again, for example because its payload is not kept
)

// RerunBatch is the body of POST /v1/queues/{queue}/rerun/batch, which copies done jobs in the given order.
type RerunBatch struct {
	Seqs  []uint64 `json:"seqs"`
	Token string   `json:"token"` // as in a [RerunRequest]; use one for all batches of a run
}

// Reruns is the response to a [RerunBatch]. Each job of the batch is in one of its lists.
type Reruns struct {
	Jobs   []Rerun       `json:"jobs"`
	Failed []FailedRerun `json:"failed"`
}

// FailedRerun is a job that was not copied, unless its error says that the outcome is unknown.
type FailedRerun struct {
	Seq   uint64 `json:"seq"`
	Error *Error `json:"error"`
}
