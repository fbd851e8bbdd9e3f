package api

import "time"

// MaxLoggedSteps is how many steps a [StepLog] lists.
const MaxLoggedSteps = 20

// StepLog says what a job that is done has done. It has no values, because those are deleted with the job.
type StepLog struct {
	Steps   []LoggedStep `json:"steps"`             // the latest MaxLoggedSteps, oldest first
	Earlier int          `json:"earlier,omitempty"` // how many came before those
}

// LoggedStep is a step of a job that is done, or the outcome of one of its waits.
type LoggedStep struct {
	Name     string    `json:"name"`
	At       time.Time `json:"at"` // when it was stored
	Signal   bool      `json:"signal,omitempty"`
	TimedOut bool      `json:"timed_out,omitempty"` // the wait for the signal has timed out
}
