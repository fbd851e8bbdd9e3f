// Package jobindex finds positions in a stream by a job's id or by a group, such as a tenant's jobs in one priority
// level.
//
// An [Index] holds hashes instead of strings, in rows that are appended in the order of the stream. The rows are
// divided into segments, and each segment is a small chained hash table. A lookup probes every segment, which takes
// about 120 probes for a million rows.
//
// # Guarantees
//
//   - A lookup yields every row that was added with that hash and not removed.
//   - A row takes 26 bytes plus its value, and holds no pointer for the garbage collector to follow.
//   - No call rehashes or copies more than two segments, however large the index is.
//   - A step of a [Walk] examines at most [StepRows] rows, however many rows share an id, a group or a bucket.
//
// # Non-guarantees
//
//   - Different ids can share a hash. Callers confirm a match by reading the job, or by a [Fingerprint].
//   - Hashes differ between processes, so that an attacker cannot choose ids that collide. Never store them.
//   - An Index is not safe for concurrent use, and must not be changed during an iteration.
package jobindex
