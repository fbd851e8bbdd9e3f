// Package idkeeper finds the jobs that have a given id, at a queue's leader, and passes them to package ids for a
// decision.
//
// The rules in package ids do no I/O, and know only the jobs that are passed to them. A job can be in three streams:
// the delayed jobs, the queue, or the dead letters. A [Keeper] lives for one term of the leader, and does the reading
// that the rules need:
//
//   - When a job is published with the replace option, it finds all other jobs with that id, so that the new version
//     can replace the older ones. This is called a sweep.
//   - It lets one publisher at a time search for an unfinished job with an id.
//   - It frees the ids of cancelled delayed jobs, and forgets withdrawn ids after the dedup window.
//
// The keeper owns the [Index] of the three streams. Job lookups read the same index, but cannot change a job through
// it.
//
// All state belongs to the leader's event loop. A method must be called on that loop, unless its comment says that it
// runs outside the loop.
//
// # Guarantees
//
//   - A search visits the streams in the order in which a job moves through them. A job is stored in the next stream
//     before it is removed from the previous one, so a job that moves during the search is still found.
//   - If a leader does not finish a sweep, the next leader completes it.
//   - Nothing is read or indexed until an id is replaced, reserved or looked up.
//
// # Non-guarantees
//
//   - A reservation expires after [ids.ReservedFor], even if its publisher is still writing.
//   - If a publish with dedup=unfinished fails with outcome_unknown, its reservation can remain. Publishing the same id
//     again can then block for up to 20 seconds.
package idkeeper
