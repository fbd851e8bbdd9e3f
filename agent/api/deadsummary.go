package api

import "time"

// DeadRevived is the reason of a delayed job that NATS has brought back after its deletion. It has probably run or been
// cancelled, so only a request with its sequence or this reason retries it.
const DeadRevived = "revived"

// DeadReasons returns the reasons for which a job becomes a dead letter.
func DeadReasons() []string { return []string{"max_attempts", "rejected", "evicted", DeadRevived} }

// DeadSummary is the response to GET /v1/queues/{queue}/dead/summary.
type DeadSummary struct {
	Groups      []DeadGroup `json:"groups"`       // the largest group first; ties go to the oldest
	GroupsTotal int         `json:"groups_total"` // the number of groups, including those beyond Max
	Matched     uint64      `json:"matched"`      // the number of dead letters in all groups, listed or not
	// Unsearched is like [JobList.Unsearched].
	Unsearched int `json:"unsearched,omitempty"`
}

// DeadGroup summarizes the dead letters that have the same kind and a similar last error. Errors are similar if their
// first lines differ only in numbers and ids.
type DeadGroup struct {
	// ID identifies the group, for use in the "group" filter. It depends only on the kind and the error's pattern.
	ID      string    `json:"id"`
	Kind    string    `json:"kind"`
	Error   string    `json:"error"` // the first line of one job's error; truncated with "…" beyond 512 bytes
	Count   uint64    `json:"count"`
	Tenants int       `json:"tenants"`
	Keys    []string  `json:"keys"` // up to three of the affected tenants
	FirstAt time.Time `json:"first_at"`
	LastAt  time.Time `json:"last_at"`
	// Pattern is Error with <*> in place of its numbers and ids. It is "" if all dead letters of the group have the same line.
	Pattern string `json:"pattern,omitempty"`
}
