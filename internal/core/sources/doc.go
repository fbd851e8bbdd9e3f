// Package sources tracks, at a queue's leader, how far each stream that feeds the queue has been copied.
//
// JetStream copies a source's messages into the queue in order, and each copy carries its sequence in the source. After
// a restart, a restore or a change of the stream's leader, JetStream may recover its position from the stored copies.
// The cleaner has removed the finished copies, so JetStream starts too early and copies those messages again. An agent
// cannot prevent that without permission to change the stream. The leader therefore keeps the positions in the journal,
// and drops the repeats.
//
// The leader scans the queue's messages in order, from notifications or by reading. A copy with a higher source
// sequence advances the position. A later copy without a higher sequence is in doubt, because a source stream that was
// recreated also starts at 1:
//
//	copy ──higher sequence──> New
//	  └───────otherwise─────> InDoubt ──Answer──> Repeat, or New
//
// The leader resolves the doubt by querying the source stream. The messages that were copied are those that the source
// had stored when the latest new copy was made. A [Question] asks where those messages end. If the source has none of
// them left, only the server's identifier for the stream can prove a repeat.
//
// A change of a source's stream or subject restarts the copying from the oldest message. If the change is undone,
// copying resumes after any messages that the queue still holds from the original source.
//
// # Guarantees
//
//   - A copy is a Repeat only if an earlier message of the queue was a copy of the same source message. When that
//     cannot be proven, the copy is New. So uncertainty can repeat a job, but never loses one.
//   - Scanning a range of the queue again changes nothing.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for concurrent use.
//   - A copy that is removed before it is scanned can be copied and delivered again.
//   - The query compares the clocks of two NATS servers. If the source's clock is ahead, its last messages before the
//     position can repeat.
package sources
