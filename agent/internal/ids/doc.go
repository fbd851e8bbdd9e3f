// Package ids says, at a queue's leader, which job holds a tenant's id: for replacing, for duplicates, and for retried dead letters.
//
// An ordinary publish goes straight to JetStream, which suppresses its id for a window. The [Registry] knows what JetStream cannot:
//
//   - which version of an id is the newest, whether it is delayed or in the queue. Versions are ordered by their turns, which the leader
//     hands out and which never repeat.
//   - that a job was withdrawn, so that its id is free again.
//   - that a delayed job holds its id although JetStream has forgotten it.
//   - whose turn it is, of the publishers that want an id to have one unfinished job.
//
// A version also replaces the jobs of its id that were published without that wish. The leader has no list of those, so the version
// stands in the journal with a sweep. Until the id index has shown all jobs of the id to [Registry.Judge], the same call replaces each
// one that is about to enter the queue or to start.
//
// # Guarantees
//
//   - Once the journal has a version, no older job of its id starts, unless the version's time limit spares it. That one runs once.
//   - The newest version is never replaced.
//   - A version affects only jobs of its own tenant and id. It names no sequence but its own.
//   - There is no clock, lock or I/O.
//
// # Non-guarantees
//
//   - A Registry is not safe for several goroutines.
//   - While a sweep lasts, a delayed job and a version are ordered by the clocks of their publishers, to half a second.
//   - The journal remembers the newest versions of 131,072 ids.
package ids
