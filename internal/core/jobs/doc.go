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
// A waiting job can also be finished, given up or postponed without running, and the table tracks when its TTL ends.
// Fresh and finished jobs have no entry. [Deadlines] tracks the TTLs of fresh jobs.
//
// The durable facts about a job (attempt, token, last error) are in the [journal.State] that the table wraps. The table
// derives the job's state from those facts and from the time, so a new leader builds the same table from the journal.
// Only [Table.Apply] and [Table.Advance] change a job's state. Both use one function, which also updates the indexes:
// by agent, by due time, by state, level and age, and by [Group].
//
// # Guarantees
//
//   - A change takes a few binary searches, and a count takes constant time. Only [New] visits all jobs at once.
//   - Iterators yield jobs in ascending order of sequence, and the table may be changed while they run.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for concurrent use.
package jobs
