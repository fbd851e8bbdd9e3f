// Package tracker answers job lookups at a queue's leader, and writes the queue's history of ended jobs.
//
// A job is stored in one of four streams: the delayed jobs, the queue, the dead letters or the history. A [Tracker]
// lives for one term of the leader. It finds jobs in the first three streams through the index of package idkeeper, and
// takes the state of unfinished jobs from the queue. It writes and indexes the history itself, and notifies waiting
// callers when their jobs end. DESIGN.md gives the reasons.
//
// The leader's event loop owns all state, and the exported methods must be called on that loop. Queries and I/O run on
// their own goroutines, and access the state in short steps through a [follow.Term]. Queries that reserve or release an
// id are passed on to package idkeeper.
//
// # Guarantees
//
//   - A job is found as soon as JetStream has stored it, regardless of who published it.
//   - An ack with an output is answered ok only after the history has stored that output.
//   - A job that the journal records as acked has an entry, whichever write a leader's death has cut off. That needs a
//     history that can be written.
//   - A job is delivered only after the history has stored its start, unless the history is slow or failing.
//   - A lookup changes nothing.
//   - A job is reported as ended only after the journal has recorded its end, or its TTL has passed.
//   - A history that cannot be written delays the journal once, for at most half a second.
//   - In a queue without a history, nothing is read or indexed before the first query.
//
// # Non-guarantees
//
//   - A list is not a snapshot. A job that changes its state between two pages can be missing from the list, or appear
//     twice.
//   - While the history cannot be written, its entries are kept in a bounded buffer in memory. They are lost when the
//     leader's process exits, or a minute after its term ends.
package tracker
