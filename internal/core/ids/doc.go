// Package ids decides, at a queue's leader, which job holds each of a tenant's job ids. The leader needs this to
// replace jobs, to detect duplicates and to retry dead letters.
//
// An ordinary publish goes straight to JetStream, which suppresses duplicates of its id during the dedup window. A job
// that is published with the replace option is called a version of its id. The [Registry] tracks what JetStream cannot:
//
//   - Which version of an id is the newest, whether it is delayed or in the queue. Versions are ordered by their turns,
//     which are increasing numbers that the leader assigns and never repeats.
//   - That a job was withdrawn, for example by a cancellation, so that its id is free again.
//   - That a delayed job holds its id although JetStream has forgotten it.
//   - Which publisher may proceed, when several want an id to have only one unfinished job.
//
// A version also replaces jobs of its id that were published without the replace option. The leader has no list of
// those jobs, so the journal records a pending sweep with the version. The sweep lasts until the id index has passed
// all jobs of the id to [Registry.Judge]. In the meantime, Judge also replaces each such job that is about to enter the
// queue or to start.
//
// # Guarantees
//
//   - Once the journal has a version, no older job of its id starts, unless that job has exceeded the version's maximum
//     wait. Such a job runs once.
//   - The newest version is never replaced.
//   - A version affects only jobs of its own tenant and id. It names no sequence but its own.
//   - There is no clock, lock or I/O.
//
// # Non-guarantees
//
//   - A Registry is not safe for concurrent use.
//   - During a sweep, a delayed job and a version are ordered by the clocks of their publishers, with a margin of half
//     a second.
//   - The journal remembers the newest versions of 131,072 ids.
package ids
