// Package jobindex finds positions in a stream by a job's id or by a group, such as a tenant in a level.
//
// An [Index] holds hashes, not strings, in rows that are appended in the order of the stream. The rows are cut into segments, each a
// small chained hash table of its own. A lookup probes every segment, which is about 120 probes among a million rows.
//
// # Guarantees
//
//   - A lookup yields every row that was added with that hash and not removed.
//   - A row takes 26 bytes plus its value, and holds no pointer for the garbage collector to follow.
//   - No call rehashes or copies more than two segments, however large the index is.
//   - A step of a [Walk] looks at no more than [StepRows] rows, however many share an id, a group or a bucket.
//
// # Non-guarantees
//
//   - Different ids can share a hash. Callers confirm a match by reading the job, or by a [Fingerprint].
//   - Hashes differ between processes, so that nobody can choose ids that collide. Never store them.
//   - An Index is not safe for several goroutines, and must not be changed during an iteration.
package jobindex
