package api

// Dedup says for how long a job's id makes another publish of that id, by the same tenant, a duplicate.
type Dedup string

// The values of Fairlead-Dedup. "" means DedupWindow.
const (
	DedupWindow     Dedup = "window"     // within the queue's dedup_window
	DedupUnfinished Dedup = "unfinished" // while a job of that id has not ended, and no longer
	DedupNone       Dedup = "none"       // never: the id only finds the jobs
)

// MaxKind bounds a job's kind, in bytes.
const MaxKind = 128
