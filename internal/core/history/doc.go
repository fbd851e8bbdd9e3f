// Package history defines the storage format of a queue's job history, and an in-memory index over it.
//
// An entry is a job as the API shows it. There are two kinds. An end entry records the job's final state, its output,
// the log of its steps, and the attempts that the leader knew. A step entry records one attempt of a job that has not ended, so that the next
// leader can report all attempts.
//
// Entries are stored in batches, with one message for each batch. The body has one line of JSON per entry. A header has
// a [Summary] of each entry, so that a new leader can build its [Catalog] from the headers without reading any outputs.
//
// # Guarantees
//
//   - A batch never exceeds the size limit that is passed to [Pack]. An output that does not fit is dropped, and its
//     job is marked accordingly.
//   - Storing a batch twice changes no answer about a job that has entered its queue. A job that ended while it was
//     delayed has no sequence, so the catalog lists both of its entries. The finder merges them if they are on the same
//     page.
//   - A batch from a deposed leader never overrides an end entry that a later leader wrote.
//   - A restored end never overrides an entry that shows its job as done.
//
// # Non-guarantees
//
//   - Entries are written ahead of the journal, or beside it; see [Gate]. An end entry counts only if the journal says that its job is finished.
//   - Nothing here does I/O or reads a clock, and nothing is safe for concurrent use.
package history
