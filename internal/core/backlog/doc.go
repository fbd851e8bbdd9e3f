// Package backlog tracks the stored messages of a queue that have never been delivered, and reads a window of them into
// memory ahead of time.
//
// A [Subject] holds the waiting messages of one NATS subject, in order. If the queue does
// not schedule tenants separately, a single wildcard subject covers a whole class. A [Class] is the set of subjects
// that name their priority level in the same way, so that one filter matches them all. The backlog learns which
// subjects have messages from a listing of the stream, and from a notification for each later message. [Backlog.Reads]
// returns the reads to start, and [Backlog.HandleRead] processes their results.
//
// A class is read in arrival order, which is cheap. That read skips the messages of a subject that already has enough
// in memory. The subject is then behind its class, and is read separately until it has caught up. The subject whose
// turn it is gets read even when the window is full. The least recently used subjects then lose their payloads to make
// space.
//
// A message that has to wait for a lock is set aside: only its sequence is kept, and later messages of its subject go
// ahead.
//
// A read can skip a message, so reads alone never justify a deletion. A sequence set, which only the stream's leader
// feeds, records which messages must still be waiting. Where the set and the reads disagree, the backlog searches the
// range at the stream's leader.
//
// # Guarantees
//
//   - Reading ahead stops at the byte limit, which includes the reads in flight. The window exceeds the limit by at
//     most half, plus the next message, the victims of one eviction, and messages recovered by a search.
//   - A message that a read skips is offered late. [Backlog.ClearedBelow] and [Backlog.SubjectClearedBelow] never pass it.
//   - Subjects and read positions survive a listing. Nothing is read ahead while a listing is being applied, except
//     in the levels of [Backlog.CommitUpperLevels].
//   - No call visits every subject: each does a bounded number of logarithmic steps per message.
//   - The same calls give the same results: there is no clock, random number or lock.
//
// # Non-guarantees
//
//   - A Backlog is not safe for concurrent use.
//   - A skipped message loses its place in the order. It is found only after the older messages of its class have
//     stopped waiting.
//   - If another client removes messages from the stream, the counts are wrong until the next listing.
package backlog
