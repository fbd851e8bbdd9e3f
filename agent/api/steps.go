package api

import (
	"encoding/json"
	"time"
)

// Limits for the steps of one job. The queue's steps.max_bytes also limits the total size of their values.
const (
	MaxSteps     = 1000
	MaxStepName  = 128       // bytes
	MaxStepValue = 256 << 10 // bytes of JSON
)

// Step is a finished part of a job, whose value is stored so that the part does not run again. It is one line of the
// response to GET /v1/messages/{token}/steps.
type Step struct {
	Name string    `json:"name"`
	At   time.Time `json:"at"` // when the step was stored
	// Value is absent in a [Job] that was looked up without its payload.
	Value json.RawMessage `json:"value,omitempty"`
	// Cost is what the step has cost, or nil if it had no cost.
	Cost *int64 `json:"cost,omitempty"`
	// Signal is true for the outcome of a wait, which is listed in a [Job] or with [HeaderSignals]. Its value is the
	// signal's, or null after a timeout.
	Signal bool `json:"signal,omitempty"`
	// Until is set only inside the agent, in the record that says until when a job waits for a signal.
	Until time.Time `json:"-"`
}

// Charged is the response to POST /v1/messages/{token}/steps/{name}/charge.
type Charged struct {
	// Charged is true if the step may run. Otherwise the job must pause with [PauseBudget].
	Charged bool `json:"charged"`
}

// GiveWay is the response to POST /v1/messages/{token}/give-way.
type GiveWay struct {
	// GiveWay is true if the job should free its slot for another job, by snoozing for 0s.
	GiveWay bool `json:"give_way"`
}

// PauseReason says why a job has paused between its steps.
type PauseReason string

// The reasons for a pause. A job that gives way or whose worker is stopping is treated as if it had kept running, except
// that it holds no slot.
const (
	PauseSleep    PauseReason = "sleep"    // the job waits for a time of its own choice
	PauseGiveWay  PauseReason = "give_way" // the job has freed its slot for another job
	PauseStopping PauseReason = "stopping" // the job's worker is stopping
	PauseBudget   PauseReason = "budget"   // the job's next step waits for a cost budget
	PauseStorage  PauseReason = "storage"  // the job's next step waits for room; only the agent gives this reason
	PauseSignal   PauseReason = "signal"   // like a sleep, but a signal ends it early
)
