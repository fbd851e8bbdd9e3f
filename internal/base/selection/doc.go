// Package selection decides which jobs a set of filters selects. Lists of jobs, dead letters, reruns, the dashboard and
// the fake agent all ask it, so a filter means the same everywhere. It does no I/O.
//
// A [Filter] compares what a list shows of a job. A [Text] searches a payload, which the caller has to read first.
//
// # Guarantees
//
//   - A job and its dead letter match the same filters.
//   - No error repeats the text of a search, because errors are logged.
//   - However many searches run, only one at a time expands a large payload, and only up to [MaxExpanded].
//
// # Non-guarantees
//
//   - The package does not know who asks. The caller must let only those who may see a payload search in it.
package selection
