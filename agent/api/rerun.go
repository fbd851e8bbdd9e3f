package api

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
}

// Rerun is the response to a [RerunRequest].
type Rerun struct {
	Queue string `json:"queue"`
	Of    uint64 `json:"of"`  // the sequence of the done job
	Seq   uint64 `json:"seq"` // the sequence of its copy
}
