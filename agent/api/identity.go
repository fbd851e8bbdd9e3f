package api

// Dedup selects how long a job's id suppresses duplicates, which are later publishes with the same tenant and id.
type Dedup string

// The values of Fairlead-Dedup. "" means DedupWindow.
const (
	DedupWindow     Dedup = "window"     // within the queue's dedup_window
	DedupUnfinished Dedup = "unfinished" // only until the job with that id has ended
	DedupNone       Dedup = "none"       // never: the id serves only to look jobs up
)

// MaxKind is the maximum length of a job's kind, in bytes.
const MaxKind = 128
