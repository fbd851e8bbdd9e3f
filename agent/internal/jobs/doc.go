// Package jobs keeps the table of a queue's jobs that have left the backlog and have not ended.
//
// Each job has one state:
//
//	Fresh ──> Running ──> Finished
//	           ^  │ └───> Revoking ──> Finished (cancelled), or on as a failed attempt (timed out)
//	           │  ├─────> GivenUp ───> Finished
//	           │  v
//	       Ready <── BackingOff
//
// Any job that waits can also be finished, given up or put off without running, and its TTL is among the due times. Fresh and
// finished jobs have no entry; [Deadlines] has the TTLs of fresh ones.
//
// The durable facts about a job (attempt, token, last error) are in the [journal.State] that the table wraps. The table derives the
// job's state from them and from the time, so a new leader builds the same table from the journal. Only [Table.Apply] and
// [Table.Advance] change a state, through one function that also keeps the indexes: by holder, by due time, by state, level and age,
// and by [Group].
//
// # Guarantees
//
//   - A change takes a few binary searches, and a count takes constant time. Only [New] visits all jobs at once.
//   - Iterators go by ascending sequence, and the table may be changed while they run.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for several goroutines.
package jobs
