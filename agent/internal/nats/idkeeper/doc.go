// Package idkeeper finds the jobs of an id at a queue's leader, and has package ids decide about them.
//
// The rules for ids are pure, and see only the jobs that they are shown. Those jobs lie in three streams: among the delayed jobs, in the
// queue, and among the dead letters. A [Keeper] lives for one term, and does the reading that the rules need:
//
//   - It shows all jobs of an id to a new version, which replaces the older ones.
//   - It lets one publisher at a time look for an unfinished job of an id.
//   - It frees the ids of delayed jobs that are cancelled, and forgets withdrawn ids after the dedup window.
//
// The keeper owns the [Index] of those streams. Lookups read the same index, and cannot decide anything through it.
//
// All state belongs to the leader's loop. A method runs there, unless its comment says that it runs off the loop.
//
// # Guarantees
//
//   - A search asks the streams in the order in which a job passes them. A job is stored in the next stream before it leaves the last,
//     so a job that moves meanwhile is still found.
//   - A sweep that a leader has begun is completed by the next one.
//   - Until somebody replaces, reserves or looks up an id, nothing is read or indexed.
//
// # Non-guarantees
//
//   - A reservation ends by itself after [ids.ReservedFor], even if its publisher is still writing.
//   - If a publish with dedup=unfinished fails with outcome_unknown, its reservation can remain. Publishing the same id again can then
//     block for up to 20 seconds.
package idkeeper
