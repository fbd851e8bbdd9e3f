package api

import "time"

// Said names the agent through which something was set last, and the time by that agent's clock.
type Said struct {
	Agent string    `json:"agent,omitempty"`
	At    time.Time `json:"at,omitzero"`
}

// Paused is the answer to a pause or a resume.
type Paused struct {
	Queue  string  `json:"queue"`
	Key    *string `json:"key,omitempty"` // nil: the whole queue; "" are the messages without a key
	Paused bool    `json:"paused"`
	// Unsnoozed says that a resume has ended a snooze. Note says why it could not look for one.
	Unsnoozed bool   `json:"unsnoozed,omitempty"`
	Note      string `json:"note,omitempty"`
	Said
}

// Where the weight of a key comes from, by rank.
const (
	WeightOverride = "override" // set by an operator
	WeightConfig   = "config"   // the definition in force
	WeightPlan     = "plan"     // the tenant's plan
	WeightMessages = "messages" // each message's own, else 1
)

// KeyWeight is the weight of one key: what counts for the messages that wait.
type KeyWeight struct {
	Queue  string  `json:"queue"`
	Key    string  `json:"key"`
	Weight float64 `json:"weight"`
	From   string  `json:"weight_from"`
	Plan   string  `json:"plan,omitempty"` // of the tenant
	Said           // of an override
}

// Purged is the answer to a purge.
type Purged struct {
	Queue   string  `json:"queue"`
	Key     *string `json:"key,omitempty"` // nil: of all keys
	Removed int     `json:"removed"`
	Until   uint64  `json:"until"` // the newest sequence that was to be removed
	More    bool    `json:"more"`  // max ended it: there may be more to remove
}

// CancelRequest says which messages to cancel: one of ID and Seq, or all of a tenant.
type CancelRequest struct {
	ID  string  `json:"id,omitempty"`
	Seq uint64  `json:"seq,omitempty"`
	Key *string `json:"key,omitempty"` // with ID: only this tenant's
	// Max and Until are for clients that show progress while they cancel a whole tenant: cancel at most Max jobs (0: all), and
	// repeat with the answer's Until while it says More.
	Max   int    `json:"max,omitempty"`
	Until uint64 `json:"until,omitempty"`
}

// Cancelled is the answer to a cancellation.
type Cancelled struct {
	Waiting int `json:"waiting"` // removed
	Running int `json:"running"` // taken from apps, which are told
	// More says that Max has ended the call; see CancelRequest.
	More  bool   `json:"more,omitempty"`
	Until uint64 `json:"until,omitempty"`
}

// DashboardLink answers POST /v1/dashboard.
type DashboardLink struct {
	URL string `json:"url"` // good once, for 5 minutes
}

// QueueControls are the pauses and weights that operators have set for a queue.
type QueueControls struct {
	Paused     *Said       `json:"paused,omitempty"` // nil: it is not
	PausedKeys []PausedKey `json:"paused_keys,omitempty"`
	Weights    []SetWeight `json:"weights,omitempty"`
}

// PausedKey is a key from which the agents take nothing.
type PausedKey struct {
	Key string `json:"key"`
	Said
}

// SetWeight is a key with an overridden weight.
type SetWeight struct {
	Key    string  `json:"key"`
	Weight float64 `json:"weight"`
	Said
}
