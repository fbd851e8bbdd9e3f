package api

// WakeRequest selects the jobs whose backoff or snooze should end: by Seq, by ID, those of the tenant Key, or All.
type WakeRequest struct {
	Seq uint64  `json:"seq,omitempty"`
	ID  string  `json:"id,omitempty"`
	Key *string `json:"key,omitempty"` // with ID, wake only this tenant's jobs
	All bool    `json:"all,omitempty"`
}

// Woken is the response to a [WakeRequest].
type Woken struct {
	Woken int `json:"woken"`
	// Note says why selected jobs were not woken, and what to use instead.
	Note string `json:"note,omitempty"`
}

// RetryHeader is the application header that marks a delayed job as a framework's retry, so that a [WakeRequest] ends
// its delay. Any value that is not empty counts. It is an application header because every agent accepts those.
const RetryHeader = "x-fairlead-retry"
