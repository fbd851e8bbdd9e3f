package api

import "time"

// DeadReasons returns the reasons for which a job becomes a dead letter.
func DeadReasons() []string { return []string{"max_attempts", "rejected", "evicted"} }

// DeadSummary is GET /v1/queues/{queue}/dead/summary.
type DeadSummary struct {
	Groups      []DeadGroup `json:"groups"`       // the largest first; of equal ones, the oldest
	GroupsTotal int         `json:"groups_total"` // with those that Max left out
	Matched     uint64      `json:"matched"`      // the dead letters in all groups, listed or not
}

// DeadGroup describes the dead letters that have the same kind and the same first line of their last error, apart from numbers
// and ids.
type DeadGroup struct {
	// ID selects exactly this group as the filter "group". It depends only on the kind and the line's pattern.
	ID      string    `json:"id"`
	Kind    string    `json:"kind"`
	Error   string    `json:"error"` // the first line of one of them; beyond 512 bytes it is cut, and ends with "…"
	Count   uint64    `json:"count"`
	Tenants int       `json:"tenants"`
	Keys    []string  `json:"keys"` // up to three of those tenants
	FirstAt time.Time `json:"first_at"`
	LastAt  time.Time `json:"last_at"`
	// Pattern is Error with <*> in place of its numbers and ids. It is "" if all dead letters of the group have the same line.
	Pattern string `json:"pattern,omitempty"`
}
