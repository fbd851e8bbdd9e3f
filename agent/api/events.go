package api

import "time"

// Emitted is the response to POST /v1/events/{topic}.
type Emitted struct {
	Seq       uint64 `json:"seq"`       // the sequence in the event stream; the event's jobs have their own sequences
	Duplicate bool   `json:"duplicate"` // the tenant recently emitted this id on this topic; Seq is that earlier event's
}

// Subscription reports how far a queue lags behind the events that it subscribes to. Its numbers can be a few seconds
// old.
type Subscription struct {
	Queue  string   `json:"queue"`
	Topics []string `json:"topics"` // the patterns in the queue's subscribe setting
	// Lag counts the events that wait to be copied into the queue, and LagSeconds is the age of the oldest.
	Lag        uint64  `json:"lag"`
	LagSeconds float64 `json:"lag_seconds"`
	// AgedOut counts the events that were dropped before they were copied. AgedOutAt is when that last happened, or may have happened.
	// Both are cleared a day later.
	AgedOut   uint64    `json:"aged_out"`
	AgedOutAt time.Time `json:"aged_out_at,omitzero"`
}
