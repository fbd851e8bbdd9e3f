// Package sources keeps, at a queue's leader, the position of each stream that feeds the queue.
//
// JetStream copies a source's messages into the queue in order, and each copy names its sequence in the source. After a restart, a
// restore or a change of the stream's leader, JetStream may look for its position among the stored copies. The cleaner has removed the
// finished ones, so JetStream starts too early and copies them again. No agent can prevent that without the right to change the stream.
// The leader therefore keeps the positions in the journal, and drops the repeats.
//
// The leader scans the queue's messages in order, from notices or by reading. A copy with a higher source sequence advances the
// position. A later copy without a higher one is in doubt, because a source stream that was created anew also starts at 1:
//
//	copy ──higher sequence──> New
//	  └───────otherwise─────> InDoubt ──Answer──> Repeat, or New
//
// The source stream itself settles the doubt. The messages that it had stored when the position's copy was made are the ones that were
// copied. A [Question] asks where they end. If the source has none of them left, only the server's name for the stream can show a repeat.
//
// A change of a source's stream or subject starts the copying from the oldest message. If the change is undone, copying resumes after
// any messages that the queue still holds from the original source.
//
// # Guarantees
//
//   - A copy is a Repeat only if an earlier message of the queue was a copy of the same source message. When that cannot be shown, the
//     copy is New, so a doubt can repeat a job but never loses one.
//   - Scanning a range of the queue again changes nothing.
//   - There is no clock, lock or I/O, and no result depends on the order of a map.
//
// # Non-guarantees
//
//   - A Table is not safe for several goroutines.
//   - A copy that is removed before it is scanned can be copied and delivered again.
//   - The answer compares the clocks of two NATS servers. If the source's is ahead, its last messages before the position can repeat.
package sources
