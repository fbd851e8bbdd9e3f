// Package counts turns the numbers of a queue's leader into the status that operators see.
//
// The leader counts the jobs that are in the queue. Delayed jobs are in a stream of their own until they are due, so they are counted
// apart and added by level.
//
// # Guarantees
//
//   - A status has the levels of the definition that the caller passes, even if the leader follows another definition. Every job is counted
//     once.
//   - Delayed includes the jobs that wait for a retry. Retrying says how many of them do.
//
// # Non-guarantees
//
//   - The two counts are not taken at the same moment. A job that falls due between them can be missed, or counted twice.
package counts
