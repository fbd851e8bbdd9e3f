// Package tracker answers "what happened to my job?" at a queue's leader.
//
// A job is stored in one of four streams: among the delayed jobs, in its queue, among the dead letters, or in the history. A [Tracker]
// lives for one term. It reads the index of the first three from package idkeeper, takes the state of unfinished jobs from the queue, writes
// and indexes the history, and tells waiting callers when their jobs end. DESIGN.md gives the reasons.
//
// All state belongs to the leader's loop, and the exported methods are called there. Queries and I/O run on goroutines of their own,
// and reach the state in short steps through a [follow.Term]. Queries that decide about ids are passed on to the keeper.
//
// # Guarantees
//
//   - A job is found as soon as JetStream has stored it, whoever published it.
//   - An ack with an output is answered ok only when the history has that output.
//   - A job is delivered only when the history has its start, unless the history is slow or failing.
//   - A lookup changes nothing.
//   - A job is reported as ended only when the journal says so, or when its TTL has passed.
//   - A history that cannot be written holds up the journal once, for half a second at most.
//   - Without history, and until somebody asks about a job, nothing is read or indexed.
//
// # Non-guarantees
//
//   - A list is not a snapshot: a job that changes its state between two pages can be missing from it, or be in it twice.
//   - Jobs that end while the history cannot be written are kept in memory, within a bound, and are lost with the leader's
//     process, or a minute after its term.
package tracker
