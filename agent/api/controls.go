package api

import "time"

const (
	// MaxPausedKinds is the maximum number of kinds that can be paused in one queue.
	MaxPausedKinds = 100
	// MaxPauseReason is the maximum length of the reason for a pause, in bytes.
	MaxPauseReason = 256
)

// Said identifies the last change of a setting, such as a pause or a weight: which agent made the change, and when. The
// time is from that agent's clock.
type Said struct {
	Agent string    `json:"agent,omitempty"`
	At    time.Time `json:"at,omitzero"`
	// By is the user who made the change, from the request's From header or from the dashboard's proxy.
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"` // only a pause has one
}

// Paused is the response to a request to pause or resume a queue, a tenant, a kind of job or a schedule.
type Paused struct {
	Queue  string  `json:"queue"`
	Key    *string `json:"key,omitempty"` // nil for the whole queue; "" for the jobs without a key
	Kind   string  `json:"kind,omitempty"`
	Paused bool    `json:"paused"`
	// Schedule is the name of the schedule, whose tenant is Key.
	Schedule string `json:"schedule,omitempty"`
	// Unsnoozed is true if a resume has also ended a snooze. If the agent could not check for a snooze, Note says why.
	Unsnoozed bool   `json:"unsnoozed,omitempty"`
	Note      string `json:"note,omitempty"`
	Said
}

// The sources of a tenant's weight, from the highest precedence to the lowest.
const (
	WeightOverride = "override" // set by an operator
	WeightConfig   = "config"   // set in the queue's current definition
	WeightPlan     = "plan"     // set by the tenant's plan
	WeightMessages = "messages" // set by each job, with a default of 1
)

// KeyWeight reports the weight that applies to a tenant's waiting jobs, and where that weight comes from.
type KeyWeight struct {
	Queue  string  `json:"queue"`
	Key    string  `json:"key"`
	Weight float64 `json:"weight"`
	From   string  `json:"weight_from"`
	Plan   string  `json:"plan,omitempty"` // the tenant's plan
	Said           // set only for an override
}

// Purged is the response to a request to purge waiting jobs.
type Purged struct {
	Queue   string  `json:"queue"`
	Key     *string `json:"key,omitempty"`  // nil if the purge covered all tenants
	Kind    string  `json:"kind,omitempty"` // "" if the purge covered all kinds
	Removed int     `json:"removed"`
	Until   uint64  `json:"until"` // the newest sequence that the purge covers
	More    bool    `json:"more"`  // the purge stopped at max, so more jobs may remain
}

// CancelRequest selects the jobs to cancel: by ID, by Seq, or all jobs of the tenant Key.
type CancelRequest struct {
	ID  string  `json:"id,omitempty"`
	Seq uint64  `json:"seq,omitempty"`
	Key *string `json:"key,omitempty"` // with ID, cancel only this tenant's jobs
	// Kind selects the jobs of one kind, alone or with Key.
	Kind *string `json:"kind,omitempty"`
	// Max and Until let a client show progress while it cancels all of a tenant's jobs. Max limits the jobs that one
	// call cancels, and 0 means no limit. While the response has More set, repeat the call with the response's Until.
	Max   int    `json:"max,omitempty"`
	Until uint64 `json:"until,omitempty"`
}

// Cancelled is the response to a [CancelRequest].
type Cancelled struct {
	Waiting int `json:"waiting"` // the number of waiting jobs that were removed
	Running int `json:"running"` // the number of running jobs that were revoked; their workers are notified
	// More is true if the call stopped at [CancelRequest.Max].
	More  bool   `json:"more,omitempty"`
	Until uint64 `json:"until,omitempty"`
}

// DashboardLink is the response to POST /v1/dashboard.
type DashboardLink struct {
	URL string `json:"url"` // valid for one use within 5 minutes
}

// QueueControls are the pauses and weights that operators have set for a queue.
type QueueControls struct {
	Paused     *Said       `json:"paused,omitempty"` // nil if the queue is not paused
	PausedKeys []PausedKey `json:"paused_keys,omitempty"`
	Weights    []SetWeight `json:"weights,omitempty"`
	// PausedKinds is sorted by kind.
	PausedKinds []PausedKind `json:"paused_kinds,omitempty"`
	// PausedSchedules is sorted by tenant and name.
	PausedSchedules []PausedSchedule `json:"paused_schedules,omitempty"`
}

// PausedKind describes a paused kind of job. Jobs of that kind are not delivered.
type PausedKind struct {
	Kind string `json:"kind"`
	Said
}

// PausedSchedule describes the pause of a schedule, which then publishes no jobs.
type PausedSchedule struct {
	Name string `json:"name"`
	Key  string `json:"key"`
	From string `json:"from"` // where the schedule was defined when it was paused; see [Schedule.From]
	Said
}

// PausedKey describes a paused tenant, whose jobs are not delivered.
type PausedKey struct {
	Key string `json:"key"`
	Said
}

// SetWeight describes a tenant whose weight an operator has overridden.
type SetWeight struct {
	Key    string  `json:"key"`
	Weight float64 `json:"weight"`
	Said
}
