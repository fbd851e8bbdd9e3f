// Package history holds the format of a queue's history, and the index over it.
//
// An entry is a job as the API shows it. An end is an entry whose state ends the job: it has the attempts that the leader knew, and the
// output. A step is an entry about one attempt of a job that goes on, so that the next leader can tell the whole story.
//
// Entries are stored in batches, one message each. The body has one line of JSON per entry. A header has a [Summary] of each, so that a
// new leader builds its [Catalog] from headers and reads no output.
//
// # Guarantees
//
//   - A batch is never larger than the room that [Pack] is given. An output that does not fit is dropped, and its job says so.
//   - Storing a batch twice changes no answer about a job that has entered its queue. One that ended while it was delayed has no sequence,
//     so the catalog lists both entries; the finder merges those of one page.
//   - A batch of a deposed leader never overrides an end that a later leader wrote.
//
// # Non-guarantees
//
//   - Entries are written ahead of the journal. An end counts only if the journal says that its job is finished.
//   - Nothing here does I/O or reads a clock, and nothing is safe for several goroutines.
package history
