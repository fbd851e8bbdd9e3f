package api

import (
	"encoding/json"
	"time"
)

// Signalled is the response to POST /v1/queues/{queue}/signals/{name}.
type Signalled struct {
	Seq uint64 `json:"seq"` // the job that gets the signal
	// Duplicate is true if the job already had a signal of this name. That earlier value counts.
	Duplicate bool `json:"duplicate"`
}

// SignalWait is the response to POST /v1/messages/{token}/signals/{name}/wait. Exactly one of its fields is set.
type SignalWait struct {
	Value    json.RawMessage `json:"value,omitempty"` // the signal's value
	TimedOut bool            `json:"timed_out,omitempty"`
	// Until says that nothing is decided yet. The job pauses with [PauseSignal] until this time, and then asks again.
	Until time.Time `json:"until,omitzero"`
}

// AwaitedSignal is a signal that a job waits for.
type AwaitedSignal struct {
	Name  string    `json:"name"`
	Until time.Time `json:"until"` // when the wait times out
}
